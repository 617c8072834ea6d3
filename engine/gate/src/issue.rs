//! A small authority in a directory, and tokens: what `assize certificates` and `assize token` make.

use std::error::Error;
use std::fs::{self, DirBuilder, OpenOptions};
use std::io::{self, Write};
use std::ops::Range;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, OpenOptionsExt, fchown};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use assize_setup::config::create_secret;
use assize_tls::{Keys, read_text, sha256};
use rcgen::ExtendedKeyUsagePurpose::{self, ClientAuth, ServerAuth};
use rcgen::{
    BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose, PublicKeyData,
};
use rustls::pki_types::{DnsName, ServerName};

use crate::list::identity_named;
use crate::trust::{replica_name, shared_name};

/// Why nothing more was made, in words.
pub type IssueError = Box<dyn Error>;

/// What is to be issued.
#[derive(Clone, Debug)]
pub struct Order {
    /// The cluster's name; by default the one in the directory's first `replica-N.pem`, or `main`.
    pub cluster: Option<String>,
    /// For each replica its hosts, joined by `+`. `ID=` in front names a replica other than by its place.
    pub replicas: Vec<String>,
    /// The names of clients.
    pub clients: Vec<String>,
    /// When they are valid.
    pub valid: Range<SystemTime>,
}

impl Order {
    /// Nothing yet, for so many days. They begin an hour ago, since clocks differ.
    #[must_use]
    pub fn for_days(days: u64) -> Order {
        let now = SystemTime::now();
        let valid = now - Duration::from_hours(1)..now + Duration::from_hours(24 * days);
        Order { cluster: None, replicas: Vec::new(), clients: Vec::new(), valid }
    }

    /// Issues the certificates, in place of older ones. A directory without an authority gets one, and all else that a
    /// cluster needs. Returns each file that was written, with what it is for.
    ///
    /// # Errors
    /// A name cannot be used, or a file cannot be read or written.
    pub fn issue(mut self, directory: &Path) -> Result<Vec<(PathBuf, String)>, IssueError> {
        self.check()?;
        let mut made = Made { directory, files: Vec::new() };
        if !directory.join(AUTHORITY).exists() && !directory.join(AUTHORITY_KEY).exists() {
            made.found()?;
            self.clients.retain(|client| !FIRST_CLIENTS.contains(&client.as_str()));
            self.clients.extend(FIRST_CLIENTS.map(str::to_owned));
            if self.replicas.is_empty() {
                self.replicas = vec!["localhost".to_owned(); 3];
            }
        } else if self.replicas.is_empty() && self.clients.is_empty() {
            Err("it has an authority already: say what to issue, with --replicas or --client")?;
        }
        let read = |file| read_text(&directory.join(file)).map_err(|error| format!("{file}: {error}"));
        let (authority, key) = (read(AUTHORITY)?, KeyPair::from_pem(&read(AUTHORITY_KEY)?)?);
        let issuer = Issuer::from_ca_cert_pem(&authority, key)?;
        let identity = |names: Vec<String>, uses: &[ExtendedKeyUsagePurpose]| {
            let mut params = params(&names[0], &names, &self.valid)?;
            params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
            (params.is_ca, params.extended_key_usages) = (IsCa::ExplicitNoCa, uses.to_vec());
            let key = new_key()?;
            Ok::<_, IssueError>(key.serialize_pem() + &params.signed_by(&key, &issuer)?.pem() + &authority)
        };
        let cluster = self.cluster.clone().or_else(|| cluster_in(directory)).unwrap_or("main".to_owned());
        for (replica, hosts) in self.hosts() {
            let mut names = vec![replica_name(replica, &cluster), shared_name(&cluster)];
            names.extend(
                hosts.split('+').filter(|host| !LOOPBACK.contains(host)).chain(LOOPBACK).map(str::to_owned),
            );
            let (file, purpose) =
                (format!("replica-{replica}.pem"), format!("[tls] identity of {} at {hosts}", names[0]));
            made.write(&file, &identity(names, &[ServerAuth, ClientAuth])?, 0o600, &purpose)?;
        }
        for client in &self.clients {
            let name = format!("{client}.client.assize");
            let purpose = format!("--identity; the access list needs certificates = [\"{name}\"]");
            let is_listed = read("access.toml").is_ok_and(|list| list.contains(&format!("\"{name}\"")));
            let purpose = if is_listed { format!("--identity of {name}") } else { purpose };
            made.write(&format!("{client}.pem"), &identity(vec![name], &[ClientAuth])?, 0o600, &purpose)?;
        }
        Ok(made.files)
    }

    /// Each replica with its hosts.
    fn hosts(&self) -> impl Iterator<Item = (usize, &str)> {
        self.replicas.iter().enumerate().map(|(place, entry)| {
            let named =
                entry.split_once('=').and_then(|(id, hosts)| Some((id.parse::<u8>().ok()?.into(), hosts)));
            named.unwrap_or((place, entry))
        })
    }

    fn check(&self) -> Result<(), String> {
        let named: usize = self.replicas.iter().filter(|entry| entry.contains('=')).count();
        if named != self.replicas.len() && (named > 0 || ![1, 3, 5].contains(&self.replicas.len())) {
            return Err(
                "--replicas takes the hosts of 1, 3 or 5 replicas, or ID=HOST for each that is meant".into(),
            );
        }
        if let Some(host) = self
            .hosts()
            .flat_map(|(_, hosts)| hosts.split('+'))
            .find(|host| ServerName::try_from(*host).is_err())
        {
            return Err(format!("--replicas takes host names or addresses without ports, and not {host:?}"));
        }
        if let Some(name) = self
            .clients
            .iter()
            .chain(&self.cluster)
            .find(|name| DnsName::try_from(format!("{name}.assize")).is_err())
        {
            return Err(format!("{name:?} cannot be part of a DNS name: use letters, digits and hyphens"));
        }
        self.clients.iter().try_for_each(|client| match format!("{client}.pem").as_str() {
            AUTHORITY | AUTHORITY_KEY => Err(format!("the name {client} is the authority's own")),
            _ => identity_named(client).map(drop),
        })
    }
}

/// A new token, and its entry for the access list.
///
/// # Errors
/// The system has no random numbers.
pub fn token() -> Result<(String, String), getrandom::Error> {
    let mut random = [0; 32];
    getrandom::fill(&mut random)?;
    // The prefix lets a scanner find a token that was committed somewhere.
    let token = random.iter().fold("assize_".to_owned(), |token, byte| token + &format!("{byte:02x}"));
    let entry = format!("sha256:{}", sha256(token.as_bytes()));
    Ok((token, entry))
}

struct Made<'a> {
    directory: &'a Path,
    files: Vec<(PathBuf, String)>,
}

impl Made<'_> {
    fn found(&mut self) -> Result<(), IssueError> {
        let is_pem = |file: fs::DirEntry| file.path().extension().is_some_and(|ending| ending == "pem");
        if fs::read_dir(self.directory).into_iter().flatten().flatten().any(is_pem) {
            Err(format!(
                "it has certificates and no {AUTHORITY_KEY}: name the authority's directory, or a new one"
            ))?;
        }
        DirBuilder::new().recursive(true).mode(0o750).create(self.directory)?;
        let key = new_key()?;
        // While one authority replaces another, messages must tell them apart.
        let name = format!("Assize authority {}", &sha256(key.der_bytes())[..8]);
        let mut params = params(&name, &[], &Order::for_days(3_650).valid)?;
        (params.is_ca, params.key_usages) =
            (IsCa::Ca(BasicConstraints::Constrained(0)), vec![KeyUsagePurpose::KeyCertSign]);
        self.write(
            AUTHORITY_KEY,
            &key.serialize_pem(),
            0o600,
            "issues certificates: keep it off the replicas",
        )?;
        self.write(
            AUTHORITY,
            &params.self_signed(&key)?.pem(),
            0o644,
            "public: for browsers, curl and Prometheus",
        )?;
        if !self.directory.join("access.toml").exists() {
            self.write("access.toml", include_str!("access.toml"), 0o644, "[tls] access of every replica")?;
        }
        let secret = self.directory.join("assize-secret");
        if !secret.exists() {
            create_secret(&secret)?;
            self.files.push((secret, "[federation] secret_file of every replica of a new cluster".into()));
        }
        Ok(())
    }

    /// Replaces a file at once, since a replica may be reading it. It keeps its owner and permissions.
    fn write(&mut self, name: &str, text: &str, mode: u32, purpose: &str) -> io::Result<()> {
        let (path, new) =
            (self.directory.join(name), self.directory.join(format!(".{name}.{}", std::process::id())));
        let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(&new)?;
        if let Ok(old) = fs::metadata(&path)
            && old.mode() & 0o007 == 0
            && fchown(&file, Some(old.uid()), Some(old.gid())).is_ok()
        {
            file.set_permissions(old.permissions())?;
        }
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        fs::rename(new, &path)?;
        self.files.push((path, purpose.to_owned()));
        Ok(())
    }
}

/// ring has fast code for this curve, and not for rcgen's default, P-384.
fn new_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
}

fn params(
    subject: &str,
    names: &[String],
    valid: &Range<SystemTime>,
) -> Result<CertificateParams, rcgen::Error> {
    let mut params = CertificateParams::new(names)?;
    params.distinguished_name.push(DnType::CommonName, subject);
    (params.not_before, params.not_after) = (valid.start.into(), valid.end.into());
    params.use_authority_key_identifier_extension = true;
    Ok(params)
}

fn cluster_in(directory: &Path) -> Option<String> {
    (0..u8::MAX).find_map(|id| {
        let names = Keys::read(directory.join(format!("replica-{id}.pem")).to_str()?).ok()?.own?.names;
        Some(names.first()?.strip_prefix(&format!("replica-{id}."))?.strip_suffix(".assize")?.to_owned())
    })
}

const AUTHORITY: &str = "authority.pem";
const AUTHORITY_KEY: &str = "authority-key.pem";
const FIRST_CLIENTS: [&str; 2] = ["operator", "client"];
const LOOPBACK: [&str; 3] = ["localhost", "127.0.0.1", "::1"];
