//! What the rings of this process have taken: ports, directories, CPUs, open files and memory.
//!
//! The kernel does not refuse a shared port in time. Two sockets may bind it, and only the second `listen` fails, which
//! may come hours later.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::boot::{self, BootError};
use crate::config::{Address, ConfigError, ConfigFile, Cpu, Idle, show_bytes};
use crate::doctor;
use crate::file_budget::FileBudget;

/// A ring's place in this process, until it is dropped.
pub(crate) struct Claim {
    ring: Arc<str>,
}

impl Claim {
    /// Takes a place for each of these rings, or for none. They divide the open files that other rings have left.
    pub(super) fn all(files: &[ConfigFile]) -> Result<Vec<Claim>, BootError> {
        let mut new: Vec<Taken> = files.iter().map(Taken::of).collect();
        let mut taken = taken();
        for (index, file) in files.iter().enumerate() {
            taken.iter().chain(&new[..index]).try_for_each(|other| new[index].check_beside(other, file))?;
        }
        divide_files(&mut new, taken.iter(), open_files())?;
        let claims = new.iter().map(|ring| Claim { ring: Arc::clone(&ring.ring) }).collect();
        taken.extend(new);
        Ok(claims)
    }

    /// The ring's name: its configuration file, as the operator gave it.
    pub(crate) fn ring(&self) -> Arc<str> {
        Arc::clone(&self.ring)
    }

    /// Whether the ring could start with this configuration.
    pub(super) fn check(&self, file: &ConfigFile) -> Result<(), BootError> {
        validate(file)?;
        self.fit(Taken::of(file), file, &taken()).map(drop)
    }

    /// Takes what this configuration needs in place of what the ring had. Returns how many files it may open.
    pub(crate) fn renew(&self, file: &ConfigFile) -> Result<Option<u64>, BootError> {
        validate(file)?;
        let (new, mut taken) = (Taken::of(file), taken());
        let new = self.fit(new, file, &taken)?;
        let files = open_files().map(|_| new.files_own + new.files_of_clients);
        taken.retain(|other| !self.is(other));
        taken.push(new);
        Ok(files)
    }

    /// Notes what the ring's full tables take, and warns if the host cannot hold those of all rings.
    pub(crate) fn add_memory(&self, bytes: u64) {
        let mut taken = taken();
        taken.iter_mut().filter(|ring| self.is(ring)).for_each(|ring| ring.memory_bytes = bytes);
        let all: u64 = taken.iter().map(|ring| ring.memory_bytes).sum();
        drop(taken);
        if let Some(memory) = assize_setup::memory().filter(|memory| all > bytes && all > *memory) {
            let (needed, memory) = (show_bytes(all), show_bytes(memory));
            tracing::warn!(
                code = %"rings-memory-short",
                needed,
                memory,
                "the memory runs out before the tables of all replicas of this process are full"
            );
        }
    }

    fn fit(&self, mut new: Taken, file: &ConfigFile, taken: &[Taken]) -> Result<Taken, BootError> {
        let others = taken.iter().filter(|other| !self.is(other));
        others.clone().try_for_each(|other| new.check_beside(other, file))?;
        divide_files(std::slice::from_mut(&mut new), others, open_files())?;
        Ok(Taken { ring: self.ring(), ..new })
    }

    /// By address, since two rings may have one name after a change of the working directory.
    fn is(&self, taken: &Taken) -> bool {
        Arc::ptr_eq(&self.ring, &taken.ring)
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        taken().retain(|ring| !self.is(ring));
    }
}

/// Refuses a configuration that no data directory can make right.
pub(super) fn validate(file: &ConfigFile) -> Result<(), BootError> {
    file.validate(&doctor::allowed_cpus(), None)?;
    Ok(())
}

/// What one ring has.
struct Taken {
    ring: Arc<str>,
    directory: PathBuf,
    ports: Vec<Ports>,
    /// None if its threads are not pinned.
    cpus: Option<BTreeSet<Cpu>>,
    spins: bool,
    /// Open files that it cannot do without.
    files_own: u64,
    /// Those for further clients: what it wants, and after `divide_files` what it gets.
    files_of_clients: u64,
    /// Zero until it has read its data directory.
    memory_bytes: u64,
}

impl Taken {
    /// It looks names up, so it may block.
    fn of(file: &ConfigFile) -> Taken {
        let (config, cores) = (&file.config, file.config.cores.thread_count());
        let has_peers = config.has_peers(boot::list_in(&config.data_directory).as_deref());
        let ports = [
            ("listen.client", Some(&config.listen.client), cores),
            ("listen.federation", has_peers.then_some(&config.listen.federation), cores),
            ("listen.http", config.listen.http.as_ref(), 1),
        ];
        let (directory, cpus) =
            (&config.data_directory, config.cores.assignments.iter().map(|core| core.cpu));
        let real = directory.canonicalize().or_else(|_| std::path::absolute(directory));
        let files = FileBudget::of(config, open_files());
        Taken {
            ring: file.source.file.as_str().into(),
            directory: real.unwrap_or_else(|_| directory.clone()),
            ports: ports
                .into_iter()
                .filter_map(|(key, address, count)| Ports::of(key, address?, count))
                .collect(),
            cpus: config.cores.pin.then(|| cpus.chain([config.cores.control]).collect()),
            spins: config.cores.idle == Idle::Spin,
            files_own: files.least(),
            files_of_clients: files.wanted() - files.least(),
            memory_bytes: 0,
        }
    }

    /// `file` is this ring's.
    fn check_beside(&self, other: &Taken, file: &ConfigFile) -> Result<(), ConfigError> {
        let refuse = |key, found, accepted: &str| Err(file.source.refuse(key, found, accepted.to_owned()));
        if self.directory == other.directory {
            let found = format!("{}, which the replica {} has, too", self.directory.display(), other.ring);
            return refuse("data_directory", found, "a directory that no other replica has");
        }
        for (own, theirs) in
            self.ports.iter().flat_map(|own| other.ports.iter().map(move |theirs| (own, theirs)))
        {
            if let Some(port) = own.shared_with(theirs) {
                let found = format!("port {port}, which the replica {} has for {}", other.ring, theirs.key);
                return refuse(
                    own.key,
                    found,
                    "ports that no other replica has; each core takes the next port",
                );
            }
        }
        let shared = match (&self.cpus, &other.cpus) {
            (Some(own), Some(theirs)) if self.spins || other.spins => {
                own.intersection(theirs).next().map(|cpu| format!("CPU {cpu}"))
            }
            // The kernel moves a thread that sleeps away from a busy CPU, but one that spins may land anywhere.
            (None, _) if self.spins => Some("every CPU".to_owned()),
            (_, None) if other.spins => Some("every CPU".to_owned()),
            _ => None,
        };
        shared.map_or(Ok(()), |cpu| {
            let (key, spinner, beside) =
                if self.spins { ("cores.idle", self, other) } else { ("cores.assignments", other, self) };
            let found = format!(
                "the replica {} spins on {cpu}, where the replica {} runs",
                spinner.ring, beside.ring
            );
            refuse(key, found, "idle = \"park\", or pinned CPUs that only the replica that spins has")
        })
    }
}

/// The neighbouring ports of one key of `[listen]`.
struct Ports {
    key: &'static str,
    host: String,
    /// None while the name has no address.
    ip: Option<IpAddr>,
    numbers: std::ops::Range<usize>,
}

impl Ports {
    /// None for port 0: the kernel chooses free ones.
    fn of(key: &'static str, address: &Address, count: usize) -> Option<Ports> {
        let first = usize::from(address.port);
        let ip = boot::resolve(address).ok().map(|resolved| resolved.ip().to_canonical());
        (first != 0).then(|| Ports { key, host: address.host.clone(), ip, numbers: first..first + count })
    }

    fn shared_with(&self, other: &Ports) -> Option<usize> {
        // `::` takes the ports of both kinds of address, and `0.0.0.0` those of its own kind.
        let covers = |a: IpAddr, b: IpAddr| a == b || a.is_unspecified() && (a.is_ipv6() || b.is_ipv4());
        let meet = self.host == other.host
            || self.ip.zip(other.ip).is_some_and(|(a, b)| covers(a, b) || covers(b, a));
        self.numbers.clone().find(|port| meet && other.numbers.contains(port))
    }
}

/// Gives each new ring what it cannot do without, and divides the rest by what their clients want. So the clients of
/// one ring cannot take the file that another ring's log needs.
fn divide_files<'a>(
    new: &mut [Taken],
    others: impl Iterator<Item = &'a Taken>,
    limit: Option<u64>,
) -> Result<(), BootError> {
    let Some(limit) = limit else { return Ok(()) };
    let of_others: u64 = others.map(|ring| ring.files_own + ring.files_of_clients).sum();
    let needed = of_others + new.iter().map(|ring| ring.files_own).sum::<u64>();
    let left = limit.checked_sub(needed).ok_or(BootError::OpenFiles { needed, limit })?;
    let wanted: u64 = new.iter().map(|ring| ring.files_of_clients).sum();
    for ring in new.iter_mut().filter(|_| wanted > left) {
        ring.files_of_clients =
            (u128::from(ring.files_of_clients) * u128::from(left) / u128::from(wanted)) as u64;
    }
    Ok(())
}

/// None if there is no limit.
fn open_files() -> Option<u64> {
    doctor::open_files().soft
}

fn taken() -> MutexGuard<'static, Vec<Taken>> {
    static TAKEN: Mutex<Vec<Taken>> = Mutex::new(Vec::new());
    TAKEN.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ring(name: &str, text: &str) -> (Taken, ConfigFile) {
        let file = ConfigFile::parse(&format!("data_directory = {name:?}\n{text}"), name).unwrap();
        (Taken::of(&file), file)
    }

    /// The key of the second ring that is refused.
    fn refused(first: &str, second: &str) -> Option<String> {
        let ((first, _), (second, file)) = (ring("a", first), ring("b", second));
        second.check_beside(&first, &file).err().map(|error| error.key)
    }

    #[test]
    fn ports_meet_on_one_address_and_on_the_address_for_all() {
        let on = |address: &str| format!("listen.client = {address:?}\ncores.control = 1");
        for (first, second, meet) in [
            ("127.0.0.1:7400", "127.0.0.1:7401", true),
            ("127.0.0.1:7400", "127.0.0.1:7402", false),
            ("127.0.0.1:7400", "127.0.0.2:7400", false),
            ("127.0.0.1:7400", "localhost:7400", true),
            ("0.0.0.0:7400", "127.0.0.2:7400", true),
            ("127.0.0.1:7400", "[::]:7400", true),
            ("0.0.0.0:7400", "[::1]:7400", false),
            ("127.0.0.1:0", "127.0.0.1:0", false),
        ] {
            assert_eq!(refused(&on(first), &on(second)).is_some(), meet, "{first} and {second}");
        }
    }

    #[test]
    fn a_ring_spins_only_on_cpus_of_its_own() {
        let on = |cpu: u32, more: &str| {
            let cores = format!("assignments = [{{ cpu = {cpu}, shards = [0] }}]\ncontrol = {cpu}\n{more}");
            format!("listen.client = \"127.0.0.1:0\"\n[cores]\n{cores}")
        };
        let (spin, loose) = ("idle = \"spin\"", "pin = false");
        assert_eq!(refused(&on(1, ""), &on(1, "")), None);
        assert_eq!(refused(&on(1, spin), &on(2, spin)), None);
        assert_eq!(refused(&on(1, spin), &on(1, loose)), None);
        assert_eq!(refused(&on(1, ""), &on(1, spin)).as_deref(), Some("cores.idle"));
        assert_eq!(refused(&on(1, spin), &on(1, "")).as_deref(), Some("cores.assignments"));
        assert_eq!(refused(&on(1, ""), &on(2, &format!("{spin}\n{loose}"))).as_deref(), Some("cores.idle"));
    }

    #[test]
    fn rings_divide_the_files_that_are_left() {
        let divided = |limit| {
            let mut rings =
                [180, 380].map(|clients| ring("a", &format!("limits.connections_max = {clients}")).0);
            let divided = divide_files(&mut rings, std::iter::empty(), Some(limit));
            divided.ok().map(|()| rings.map(|ring| ring.files_of_clients))
        };
        let own = 2 * FileBudget::of(&ring("a", "").1.config, open_files()).least();
        assert_eq!(
            [own - 1, own, own + 40, own + 999].map(divided),
            [None, Some([0, 0]), Some([10, 30]), Some([100, 300])]
        );
    }
}
