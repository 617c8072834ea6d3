//! Makes the registry for the versions that are in force, from the replica's own entities (Z7).

use std::path::PathBuf;
use std::sync::Arc;

use assize_domain::modules::{CATALOG, ReadCatalog, Reply, Request};
use assize_domain::{Domain, DomainId, DomainRegistry, LogicVersion, LogicVersions};
use assize_typed::modules::{Code, Description};

use crate::candidate::{Candidate, types_of};
use crate::catalog::{Catalog, Record};
use crate::replica::{Replica, Silent, at_once, read_blob, read_sealed};
use crate::runtime::{CompilerLimits, Loaded, Runtime, fuel_spent};

/// Loads the modules of one replica.
pub struct Loader {
    runtime: Runtime,
    limits: CompilerLimits,
    tell_interpreted: fn(LogicVersion, &str),
    machine_code: Option<PathBuf>,
    /// The version that was loaded last. A switch to it takes no time.
    last: Option<(Record, Arc<dyn Domain>)>,
}

/// Why a replica cannot go on with the versions in force.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum LoadError {
    /// The replica ends.
    #[error("the entities of the modules cannot be read")]
    Ended,
    /// This module cannot be loaded here, and why.
    #[error("the module for {0} cannot be loaded: {1}")]
    Failed(LogicVersion, String),
}

impl From<Silent> for LoadError {
    fn from(_: Silent) -> LoadError {
        LoadError::Ended
    }
}

impl Loader {
    /// One that has loaded nothing.
    #[must_use]
    pub fn new(runtime: Runtime) -> Loader {
        Loader {
            runtime,
            limits: CompilerLimits::MOST,
            tell_interpreted: |_, _| {},
            machine_code: None,
            last: None,
        }
    }

    /// The same with these limits. `tell_interpreted` hears why the compiler has given a module up.
    #[must_use]
    pub fn within(self, limits: CompilerLimits, tell_interpreted: fn(LogicVersion, &str)) -> Loader {
        Loader { limits, tell_interpreted, ..self }
    }

    /// The same with a folder of its own for machine code, which then outlasts this process (Z38).
    #[must_use]
    pub fn storing_in(self, folder: PathBuf) -> Loader {
        Loader { machine_code: Some(folder), ..self }
    }

    /// Has a module compiled that is no version yet. The leader tries its migrations on all entities.
    pub fn compile_soon(&self, module: &Candidate) {
        let logic = LogicVersion { domain: DomainId(module.description.id), version: 0 };
        let tell = self.tell_interpreted;
        module.code.compile_soon(self.limits, self.machine_code.clone(), move |why| tell(logic, why));
    }

    /// `domains` with the catalog, and with each of these versions that is a module. A module goes before a version of
    /// the program with the same number, because not every replica need have that program.
    ///
    /// # Errors
    /// [`LoadError`]
    pub async fn load(
        &mut self,
        replica: &mut impl Replica,
        mut domains: Arc<DomainRegistry>,
        in_force: &LogicVersions,
    ) -> Result<Arc<DomainRegistry>, LoadError> {
        if domains.fuel_gauge().is_none() {
            Arc::make_mut(&mut domains).adopt_catalog(Arc::new(Catalog), fuel_spent, in_force);
        }
        for logic in in_force.iter().filter(|logic| *logic != CATALOG) {
            if domains.get(logic).is_none_or(|known| known.module().is_none())
                && let Some(module) = self.prepare(replica, logic).await?
            {
                Arc::make_mut(&mut domains).adopt(module, in_force);
            }
        }
        Ok(domains)
    }

    /// Loads one version, if it is a module. It need not be in force yet.
    ///
    /// # Errors
    /// [`LoadError`]
    pub async fn prepare(
        &mut self,
        replica: &mut impl Replica,
        logic: LogicVersion,
    ) -> Result<Option<Arc<dyn Domain>>, LoadError> {
        let Some(record) = read_sealed(replica, logic).await? else { return Ok(None) };
        if let Some((_, last)) =
            self.last.as_ref().filter(|(of, last)| *of == record && last.version() == logic.version)
        {
            return Ok(Some(Arc::clone(last)));
        }
        let failed = |why: String| LoadError::Failed(logic, why);
        let damaged = || failed("its entities do not have the bytes that were published".into());
        let description = read_blob(replica, &record.description).await?.ok_or_else(damaged)?;
        let types = Description::from_json(&description).and_then(|it| types_of(&it)).map_err(failed)?;
        let code = read_blob(replica, &record.code).await?.ok_or_else(damaged)?;
        let code = Loaded::of(code, self.runtime).map_err(failed)?;
        let tell = self.tell_interpreted;
        code.compile_soon(self.limits, self.machine_code.clone(), move |why| tell(logic, why));
        let mut next_code: Option<Arc<dyn Code>> = None;
        if let Some(blob) = &record.next_code {
            let code = Loaded::of(read_blob(replica, blob).await?.ok_or_else(damaged)?, self.runtime)
                .map_err(failed)?;
            code.compile_soon(self.limits, self.machine_code.clone(), move |why| tell(logic, why));
            next_code = Some(code);
        }
        let module: Arc<dyn Domain> = Arc::new(types.domain_before(logic.version, Some(code), next_code));
        self.last = Some((record, Arc::clone(&module)));
        Ok(Some(module))
    }
}

/// [`Loader::load`] for the states of a replica that does not run. `read` gives those of entities of the catalog.
///
/// # Errors
/// The text of a [`LoadError`].
pub fn load_offline(
    domains: Arc<DomainRegistry>,
    in_force: &LogicVersions,
    read: &mut ReadCatalog<'_>,
) -> Result<Arc<DomainRegistry>, String> {
    struct Offline<'a, 'r>(&'a mut ReadCatalog<'r>);

    impl Replica for Offline<'_, '_> {
        async fn ask(&mut self, request: Request) -> Option<Reply> {
            let Request::Read(ids) = request else { return Some(Reply::NotLeading) };
            self.0(&ids).map(Reply::States)
        }
    }

    at_once(Loader::new(Runtime::Compiler).load(&mut Offline(read), domains, in_force))
        .map_err(|error| error.to_string())
}
