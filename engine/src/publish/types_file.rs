//! The file in which a project records its published types. Its CI can then check a change without a cluster (Z47).

use std::fs;
use std::path::PathBuf;

use assize_module::Candidate;
use assize_tools::aside;

use super::Failure;
use super::cluster::Cluster;
use super::source::Source;

pub(super) struct TypesFile(PathBuf);

impl TypesFile {
    /// That of the project which has the current folder, or else in that folder itself.
    pub(super) fn here() -> TypesFile {
        TypesFile(Source::here().map_or_else(|_| NAME.into(), |source| source.folder.join(NAME)))
    }

    /// Writes the types in force, if the current folder belongs to the project of that domain.
    pub(super) fn record(domain: &str, cluster: &mut Cluster) {
        if !Source::here().is_ok_and(|source| source.domain().is_none_or(|own| own == domain)) {
            return;
        }
        let description = cluster.describe(domain).and_then(|answer| answer.description);
        let written = description
            .ok_or("the leader does not answer".into())
            .and_then(|json| TypesFile::here().write(&json.to_string()));
        if let Err(why) = written {
            aside::say(format_args!(
                "assize: warning: {NAME} lacks the new types, because {why}. Publish again to write it"
            ));
        }
    }

    fn write(&self, description: &str) -> Result<(), String> {
        let description = assize_module::recorded(description.as_bytes())?;
        let text = serde_json::to_string_pretty(&description).map_err(|error| error.to_string())? + "\n";
        if fs::read_to_string(&self.0).is_ok_and(|known| known == text) {
            return Ok(());
        }
        fs::write(&self.0, text).map_err(|error| format!("it cannot be written: {}", error.kind()))?;
        aside::say(format_args!("wrote the published types to {NAME}: commit that file"));
        Ok(())
    }

    /// `assize publish --check`. Returns what to tell the author.
    pub(super) fn check(&self, module: &Candidate) -> Result<String, Failure> {
        let shown = self.0.display();
        let published = fs::read_to_string(&self.0).map_err(|error| {
            Failure::usage(format!(
                "{shown} cannot be read: {}. Each `assize publish` in the project writes it, also if the rules are in \
                 force already",
                error.kind()
            ))
        })?;
        let name = module.name();
        let plan = module.plan(published.trim_start_matches('\u{feff}').as_bytes());
        let plan = plan.map_err(|why| format!("{name} cannot follow the types in {shown}: {why}"))?;
        Ok(match plan.changes_types {
            true => {
                format!("{plan}\nThe types of {name} may follow the published ones. Nothing was published.\n")
            }
            false => format!("The types of {name} are the published ones. Nothing was published.\n"),
        })
    }
}

const NAME: &str = "published-types.json";
