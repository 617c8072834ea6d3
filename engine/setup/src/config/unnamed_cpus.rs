//! CPUs for the threads whose CPU a configuration does not name. A container may get other CPUs at each start.

use std::collections::BTreeSet;

use super::{Cores, Cpu, Source};

/// Gives each of them the lowest CPU that is allowed and not taken. Where there are too few, validation says so.
pub(super) fn choose(cores: &mut Cores, source: &Source, allowed: &BTreeSet<Cpu>) {
    let is_named = |index: &usize| source.has(&format!("cores.assignments[{index}].cpu"));
    let (named, unnamed): (Vec<usize>, Vec<usize>) = (0..cores.assignments.len()).partition(is_named);
    let taken: BTreeSet<Cpu> = named.iter().map(|index| cores.assignments[*index].cpu).collect();
    let beyond = allowed.last().map_or(0, |last| last.0 + 1);
    let free = allowed.iter().copied().chain((beyond..).map(Cpu)).filter(|cpu| !taken.contains(cpu));
    unnamed.iter().zip(free).for_each(|(index, cpu)| cores.assignments[*index].cpu = cpu);
    // A file that names all other CPUs has always had its control thread on CPU 0.
    let stays = unnamed.is_empty() && (!cores.pin || allowed.is_empty() || allowed.contains(&cores.control));
    if let Some(first) = cores.assignments.first().filter(|_| !source.has("cores.control") && !stays) {
        cores.control = first.cpu;
    }
}

#[cfg(test)]
mod tests {
    use super::super::ConfigFile;
    use super::*;

    fn chosen(text: &str, allowed: &[u32]) -> (Vec<u32>, u32) {
        let allowed = allowed.iter().copied().map(Cpu).collect();
        let cores = ConfigFile::parse_on(text, "f", &allowed, "host").unwrap().config.cores;
        (cores.assignments.iter().map(|assignment| assignment.cpu.0).collect(), cores.control.0)
    }

    #[test]
    fn threads_without_a_cpu_get_allowed_ones() {
        assert_eq!(chosen("", &[5, 9]), (vec![5], 5));
        assert_eq!(
            chosen("[cores]\nassignments = [{ shards = [0] }, { cpu = 5, shards = [1] }]", &[5, 9]),
            (vec![9, 5], 9)
        );
        assert_eq!(
            chosen("[[cores.assignments]]\nshards = [0]\n[[cores.assignments]]\nshards = [1]", &[3]),
            (vec![3, 4], 3)
        );
    }

    #[test]
    fn what_a_file_names_stays() {
        let named = "[cores]\nassignments = [{ cpu = 2, shards = [0] }]";
        assert_eq!(chosen(named, &[0, 1, 2]), (vec![2], 0));
        assert_eq!(chosen(named, &[1, 2]), (vec![2], 2));
        assert_eq!(
            chosen("[[cores.assignments]]\ncpu = 7\nshards = [0]\n[cores]\ncontrol = 8", &[1]),
            (vec![7], 8)
        );
    }
}
