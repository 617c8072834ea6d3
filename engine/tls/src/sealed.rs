//! Bytes that only the holder of a secret can read or change: AES-256-GCM, then the tag, then a random salt.
//!
//! The key is HMAC-SHA256 of the salt and a name, under the secret. So no key is used twice, and bytes that were sealed
//! under one name do not open under another.

use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::hmac;
use ring::rand::{SystemRandom, generate};

/// What sealing adds.
pub const OVERHEAD_BYTES: usize = 16 + SALT_BYTES;
const SALT_BYTES: usize = 32;

/// Seals them in place.
#[must_use]
pub fn seal(secret: &[u8; 32], name: &[u8], mut bytes: Vec<u8>) -> Vec<u8> {
    let salt: [u8; SALT_BYTES] =
        generate(&SystemRandom::new()).expect("the system has random numbers").expose();
    let (key, nonce) = key(secret, &salt, name);
    key.seal_in_place_append_tag(nonce, Aad::empty(), &mut bytes).expect("they are below 64 GiB");
    bytes.extend_from_slice(&salt);
    bytes
}

/// None if a byte was changed, or none of the secrets has sealed them under this name.
pub fn open<'a>(
    secrets: impl IntoIterator<Item = &'a [u8; 32]>,
    name: &[u8],
    sealed: &[u8],
) -> Option<Vec<u8>> {
    let (sealed, salt) = sealed.split_last_chunk()?;
    secrets.into_iter().find_map(|secret| {
        let ((key, nonce), mut bytes) = (key(secret, salt, name), sealed.to_vec());
        let length: usize = key.open_in_place(nonce, Aad::empty(), &mut bytes).ok()?.len();
        bytes.truncate(length);
        Some(bytes)
    })
}

fn key(secret: &[u8; 32], salt: &[u8; SALT_BYTES], name: &[u8]) -> (LessSafeKey, Nonce) {
    let derived = hmac::sign(
        &hmac::Key::new(hmac::HMAC_SHA256, secret),
        &[b"assize sealed 1", &salt[..], name].concat(),
    );
    let key = UnboundKey::new(&AES_256_GCM, derived.as_ref()).expect("it has 32 bytes");
    (LessSafeKey::new(key), Nonce::assume_unique_for_key([0; 12]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn y4_only_the_same_bytes_name_and_secret_open() {
        let sealed = seal(&[1; 32], b"one", b"stock".to_vec());
        assert_ne!(sealed[..5], seal(&[1; 32], b"one", b"stock".to_vec())[..5]);
        assert_eq!(open([&[2; 32], &[1; 32]], b"one", &sealed).unwrap(), b"stock");
        assert_eq!(open([&[2; 32]], b"one", &sealed).or(open([&[1; 32]], b"two", &sealed)), None);
        for at in 0..sealed.len() {
            let mut changed = sealed.clone();
            changed[at] ^= 1;
            assert_eq!(open([&[1; 32]], b"one", &changed).or(open([&[1; 32]], b"one", &sealed[..at])), None);
        }
    }
}
