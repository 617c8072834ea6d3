//! Checks a file that is to be published. What fails here never enters the log (Z5).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use assize_domain::Domain;
use assize_domain::modules::FUEL_MAX;
use assize_typed::modules::{
    Code, DESCRIPTION_BYTES_MAX, Description, Export, Import, Invocation, LayoutType, Types,
};
use assize_wire::Hash;

use crate::changes::{self, Language, Plan, at_rest};
use crate::refusal::Refusal;
use crate::rewrite::{Unfit, rewrite};
use crate::runtime::{Loaded, Runtime};

/// A module that is rewritten, loads, and describes itself.
#[derive(Clone)]
pub struct Candidate {
    pub(crate) code: Arc<Loaded>,
    /// What it says of itself. It fills no index and runs no sweep: that depends on the version before it.
    pub(crate) description: Description,
    pub(crate) language: Language,
}

impl Candidate {
    /// That of a `.wasm` file.
    ///
    /// # Errors
    /// What is wrong with it, for its author.
    pub fn of(file: &[u8], runtime: Runtime) -> Result<Candidate, String> {
        let candidate = Candidate::of_code(Loaded::of(rewrite(file).map_err(|Unfit(why)| why)?, runtime)?)?;
        Ok(Candidate { language: Language::of(file), ..candidate })
    }

    pub(crate) fn of_code(code: Arc<Loaded>) -> Result<Candidate, String> {
        let call = |export: Export| Invocation { export, input: &[], number: 0, fuel: FUEL_MAX };
        if code.call(&call(Export::Overflow), None, &mut |_| {}) == Ok(1) {
            return Err("it was built without overflow checks, so its sums could wrap around: \
                        set `overflow-checks = true` under [profile.release]"
                .into());
        }
        let mut json = Vec::new();
        code.call(&call(Export::Describe), None, &mut |output| json = output.to_vec())
            .map_err(|why| format!("`describe` has failed: {why}"))?;
        if json.len() > DESCRIPTION_BYTES_MAX {
            return Err(format!(
                "its description has {} bytes, and the limit is {DESCRIPTION_BYTES_MAX}",
                json.len()
            ));
        }
        let description = of_source(Description::from_json(&json)?);
        types_of(&description)?;
        Ok(Candidate { code, description, language: Language::Rust })
    }

    /// Whether it has internal events or calls, or can ask for its caller.
    pub(crate) fn knows_callers(&self) -> bool {
        self.description.events.iter().any(|event| event.internal)
            || self.description.kinds.iter().any(|kind| kind.call.is_some())
            || self.code.imports(Import::Caller)
    }

    /// Whether it has a function from an earlier layout of a state.
    #[must_use]
    pub fn migrates(&self) -> bool {
        self.description.kinds.iter().any(|kind| !kind.formers.is_empty())
    }

    /// Each of its types that must not follow those of `old`.
    pub(crate) fn check(&self, old: &Description) -> Result<(), Refusal> {
        let breaches = changes::breaches(old, &self.description, self.language);
        if breaches.is_empty() { Ok(()) } else { Err(Refusal::Breaches(breaches)) }
    }

    /// What it runs under as the first version of its domain.
    pub(crate) fn first(&self) -> Description {
        changes::following_types(&changes::blank(&self.description), &self.description, &|_, _| false)
    }

    /// What a publish would do to a cluster that has this description.
    ///
    /// # Errors
    /// Why that would refuse it.
    pub fn plan(&self, published: &[u8]) -> Result<Plan, String> {
        let old = at_rest(Description::from_json(published)?);
        if old.name != self.name() {
            return Err(format!(
                "those are the types of `{}`, and these rules are of `{}`",
                old.name,
                self.name()
            ));
        }
        types_of(&old)?;
        self.check(&old).map_err(|refusal| refusal.to_string())?;
        let new = changes::following(&old, &self.description, &|_, _| false)?;
        types_of(&new)?;
        Ok(Plan::of(&old, &new))
    }

    /// Its types for a tool that evaluates nothing.
    #[must_use]
    pub fn types(&self) -> impl Domain + use<> {
        types_of(&self.description).expect("they were checked").domain(1, None)
    }

    /// The name of its domain.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.description.name
    }

    /// The same while each kind runs its sweep with the highest number, for a test of those.
    ///
    /// # Errors
    /// What is wrong with them.
    pub fn sweeping(mut self) -> Result<Candidate, String> {
        for kind in &mut self.description.kinds {
            kind.sweeping = kind.sweeps.iter().copied().max();
        }
        self.check(&changes::blank(&self.description)).map_err(|refusal| refusal.to_string())?;
        types_of(&self.first()).map(|_| self)
    }

    /// It as the first version of its domain, outside any cluster. This waits for the compiler.
    #[must_use]
    pub fn domain(&self, version: u16) -> impl Domain + use<> {
        self.code.compile();
        types_of(&self.first()).expect("they were checked").domain(version, Some(self.code.clone()))
    }

    /// Compiles it on this thread, unless that is done.
    pub fn compile(&self) {
        self.code.compile();
    }

    /// The fuel that one event has.
    #[must_use]
    pub fn fuel(&self) -> u32 {
        self.description.fuel
    }

    /// It as the last possible version, on the states of `old` (Z21). An index that those lack is being filled, so a
    /// scan of it is a fault. This waits for the compiler.
    ///
    /// # Errors
    /// Why a cluster would refuse to publish it after `old`.
    pub fn in_place_of(&self, old: &dyn Domain) -> Result<Arc<dyn Domain>, String> {
        let json =
            old.description().ok_or_else(|| format!("no module can take the place of `{}`", old.name()))?;
        let old = Description::from_json(json.as_bytes())?;
        self.check(&at_rest(old.clone())).map_err(|refusal| refusal.to_string())?;
        let mut new =
            changes::unfilled(&old, changes::following_types(&old, &self.description, &|_, _| false));
        for kind in &mut new.kinds {
            let Some(before) = old.kind(kind.number) else { continue };
            kind.sweeping = kind.sweeps.iter().copied().find(|number| !before.sweeps.contains(number));
        }
        self.code.compile();
        Ok(Arc::new(types_of(&new)?.domain(u16::MAX, Some(self.code.clone()))))
    }

    /// Panics if a call on this thread has left anything behind (Z3).
    pub fn check_invariants(&self) {
        self.code.check_invariants();
    }
}

/// A version of a domain for a tool that evaluates nothing, from the description that a replica serves.
///
/// # Errors
/// What is wrong with the description.
pub fn described(json: &[u8], version: u16) -> Result<Arc<dyn Domain>, String> {
    Ok(Arc::new(types_of(&Description::from_json(json)?)?.domain(version, None)))
}

/// The description that a replica serves, as a project records it: the same while a walk goes on and after it.
///
/// # Errors
/// What is wrong with it.
pub fn recorded(json: &[u8]) -> Result<Description, String> {
    Description::from_json(json).map(at_rest)
}

/// Without all that only a publish may set.
fn of_source(description: Description) -> Description {
    let mut description = Description { former_responses: Vec::new(), ..at_rest(description) };
    let declared = |formers: &mut Vec<LayoutType>| {
        formers.sort_by_key(|former| former.number);
        for former in formers {
            *former = LayoutType {
                number: former.number,
                holds: former.holds.clone(),
                migrates: true,
                ..LayoutType::default()
            };
        }
    };
    for kind in &mut description.kinds {
        kind.filling = None;
        kind.indexes.iter_mut().for_each(|index| index.alternate = false);
        declared(&mut kind.formers);
    }
    for event in &mut description.events {
        event.former_responses.clear();
        declared(&mut event.formers);
    }
    description
}

/// Types are never freed, so each description gets them once. Most publishes change only rules.
pub(crate) fn types_of(description: &Description) -> Result<Types, String> {
    static MADE: Mutex<BTreeMap<Hash, Result<Types, String>>> = Mutex::new(BTreeMap::new());
    let hash = Hash::of(description.to_json().as_bytes());
    let mut made = MADE.lock().unwrap_or_else(PoisonError::into_inner);
    made.entry(hash).or_insert_with(|| Types::of(description.clone())).clone()
}
