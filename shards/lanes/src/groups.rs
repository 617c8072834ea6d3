//! Sorts short inputs into groups that fill the lanes. All inputs of a group have the same number of blocks.

use crate::rounds::{BLOCK_BYTES, CHUNK_BLOCKS};

#[derive(Clone, Copy)]
struct Group<'a, const LANES: usize> {
    inputs: [&'a [u8]; LANES],
    places: [usize; LANES],
    count: usize,
}

/// Tells `found` the place and the hash of each input. `hash_group` gets the groups.
pub(crate) fn hash_in_groups<'a, const LANES: usize>(
    inputs: impl Iterator<Item = &'a [u8]>,
    hash_group: impl Fn(&[&[u8]; LANES]) -> [[u8; 32]; LANES],
    mut found: impl FnMut(usize, &[u8; 32]),
) {
    // Most calls need one or two groups, and some have few inputs.
    let mut groups: [Option<Group<'a, LANES>>; CHUNK_BLOCKS] = [const { None }; CHUNK_BLOCKS];
    for (place, input) in inputs.enumerate() {
        let Some(group) = groups.get_mut(last_block(input)) else {
            found(place, &crate::hash(input));
            continue;
        };
        // Lanes that get no input of their own repeat an earlier one.
        let group =
            group.get_or_insert_with(|| Group { inputs: [input; LANES], places: [0; LANES], count: 0 });
        group.inputs[group.count] = input;
        group.places[group.count] = place;
        group.count = (group.count + 1) % LANES;
        if group.count == 0 {
            let hashes = hash_group(&group.inputs);
            group.places.iter().zip(&hashes).for_each(|(place, hash)| found(*place, hash));
        }
    }
    for group in groups.iter().flatten() {
        let places = &group.places[..group.count];
        if group.count >= GROUP_INPUTS_MIN {
            places.iter().zip(&hash_group(&group.inputs)).for_each(|(place, hash)| found(*place, hash));
        } else {
            places
                .iter()
                .zip(group.inputs)
                .for_each(|(place, input)| found(*place, blake3::hash(input).as_bytes()));
        }
    }
}

/// An empty input has one block, too.
pub(crate) fn last_block(input: &[u8]) -> usize {
    input.len().saturating_sub(1) / BLOCK_BYTES
}

/// Fewer inputs are quicker one by one.
const GROUP_INPUTS_MIN: usize = 3;
