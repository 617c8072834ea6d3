//! Who a client is.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use rustls::Connection;

use crate::{Keys, Protocol, Stamp, TlsError, listed};

/// What a client proves itself with, and whom it trusts.
#[derive(Clone, Debug)]
pub struct Identity(pub(crate) Arc<dyn Credentials>);

/// Where an [`Identity`] comes from: a client's files, or a replica that acts for somebody.
pub trait Credentials: fmt::Debug + Send + Sync {
    /// For the next connection.
    fn keys(&self) -> Arc<Keys>;

    /// The name to expect of the replica at this host, which is the `site`th that the client knows, and what to speak.
    fn callee(&self, _site: usize, host: &str, protocol: Protocol) -> (String, Protocol) {
        (host.to_owned(), protocol)
    }

    /// What to send right after the handshake.
    ///
    /// # Errors
    /// The connection must not be used.
    fn introduction(&self, _connection: &Connection) -> Result<Vec<u8>, TlsError> {
        Ok(Vec::new())
    }

    /// What the other side must send first. Nothing that it sends counts without it.
    fn expected(&self, _connection: &Connection) -> Vec<u8> {
        Vec::new()
    }
}

impl Identity {
    /// Reads a PEM file with a key, its certificate and the authority, or several files that commas separate. A new
    /// connection reads them again if they have changed, so a renewed certificate needs no restart.
    ///
    /// # Errors
    /// What is wrong with the files.
    pub fn read(files: &str) -> Result<Identity, TlsError> {
        Ok(Identity::of(Files(Mutex::new((Stamp::of(listed(files)), Arc::new(Keys::read(files)?))))))
    }

    /// The one in these files, or else the one that `ASSIZE_IDENTITY` names, or none.
    ///
    /// # Errors
    /// As [`Identity::read`].
    pub fn chosen(files: Option<&str>) -> Result<Option<Identity>, TlsError> {
        let variable = std::env::var_os("ASSIZE_IDENTITY").unwrap_or_default();
        let variable = variable.to_string_lossy();
        files.or(Some(&*variable).filter(|files| !files.is_empty())).map(Identity::read).transpose()
    }

    /// One that does not come from files.
    pub fn of(credentials: impl Credentials + 'static) -> Identity {
        Identity(Arc::new(credentials))
    }
}

#[derive(Debug)]
struct Files(Mutex<(Stamp, Arc<Keys>)>);

impl Credentials for Files {
    fn keys(&self) -> Arc<Keys> {
        let (read, keys) = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let stamp = Stamp::of(listed(&keys.files));
        // Files that are half replaced cannot be read, and the old keys serve until they can.
        if stamp != *read
            && let Ok(new) = Keys::read(&keys.files)
        {
            (*read, *keys) = (stamp, Arc::new(new));
        }
        Arc::clone(keys)
    }
}
