//! The other forms of a certificate. If (r, s) is an ECDSA signature, so is (r, n - s), where n is the order of the
//! issuer's curve. Anybody can compute that one, and the certificate then has another fingerprint.

/// The certificate with that signature, for each curve that its issuer may have. None unless ECDSA signed it.
pub(crate) fn twins(der: &[u8]) -> Vec<Vec<u8>> {
    ORDERS.iter().filter_map(|order| twin(der, order)).collect()
}

fn twin(der: &[u8], order: &[u64]) -> Option<Vec<u8>> {
    let (certificate, _) = take(SEQUENCE, der)?;
    let (_, after_body) = take(SEQUENCE, certificate)?;
    let (_, after_algorithm) = take(SEQUENCE, after_body)?;
    let (bits, _) = take(BIT_STRING, after_algorithm)?;
    let (pair, _) = take(SEQUENCE, bits.strip_prefix(&[0])?)?;
    let (r, after_r) = take(INTEGER, pair)?;
    let (s, _) = take(INTEGER, after_r)?;
    let pair = element(SEQUENCE, &[element(INTEGER, r), element(INTEGER, &negated(s, order)?)].concat());
    let signed = &certificate[..certificate.len() - after_algorithm.len()];
    Some(element(SEQUENCE, &[signed, &element(BIT_STRING, &[&[0], &pair[..]].concat())].concat()))
}

/// `order - s` as the content of an integer; none if `s` is larger.
fn negated(s: &[u8], order: &[u64]) -> Option<Vec<u8>> {
    // The first byte leaves room for the sign.
    let mut rest: Vec<u8> = [0].into_iter().chain(order.iter().flat_map(|word| word.to_be_bytes())).collect();
    let (mut digits, mut borrow) = (s.iter().rev(), false);
    for byte in rest.iter_mut().rev() {
        (*byte, borrow) = byte.borrowing_sub(digits.next().copied().unwrap_or(0), borrow);
    }
    let needless = rest.windows(2).take_while(|two| two[0] == 0 && two[1] < 0x80).count();
    (!borrow && digits.next().is_none()).then(|| rest.split_off(needless))
}

/// The content of the first element, and what follows it.
fn take(tag: u8, bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    match bytes.strip_prefix(&[tag])? {
        [length @ 0..=0x7f, rest @ ..] | [0x81, length, rest @ ..] => rest.split_at_checked((*length).into()),
        [0x82, high, low, rest @ ..] => rest.split_at_checked(u16::from_be_bytes([*high, *low]).into()),
        _ => None,
    }
}

fn element(tag: u8, content: &[u8]) -> Vec<u8> {
    let [high, low] = (content.len() as u16).to_be_bytes();
    let head: &[u8] = match content.len() {
        0..0x80 => &[tag, low],
        0x80..0x100 => &[tag, 0x81, low],
        _ => &[tag, 0x82, high, low],
    };
    [head, content].concat()
}

const INTEGER: u8 = 0x02;
const BIT_STRING: u8 = 0x03;
const SEQUENCE: u8 = 0x30;

/// Of P-256 and P-384, from FIPS 186.
const ORDERS: [&[u64]; 2] = [
    &[0xffff_ffff_0000_0000, u64::MAX, 0xbce6_faad_a717_9e84, 0xf3b9_cac2_fc63_2551],
    &[u64::MAX, u64::MAX, u64::MAX, 0xc763_4d81_f437_2ddf, 0x581a_0db2_48b0_a77a, 0xecec_196a_ccc5_2973],
];
