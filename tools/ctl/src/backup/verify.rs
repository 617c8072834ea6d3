//! `assizectl backup verify`: reads an archive, and restores its last slot into a folder that it then removes (Y16).
//! It writes nothing to the archive, and asks no replica.

use std::sync::Arc;

use assize_domain::DomainRegistry;
use serde_json::{Value, json};

use super::restore::{Restored, restore_from};
use super::work_folder::WorkFolder;
use super::{Backups, remove_folder};
use crate::archive::survey::{Scope, Survey};
use crate::archive::{self, Archive};
use crate::cli::{BackupVerify, RestoreCommand};
use crate::exit::{Ended, Exit};
use crate::print::Printer;

pub(crate) fn verify(
    command: &BackupVerify,
    domains: &Arc<DomainRegistry>,
    printer: &mut Printer<'_>,
) -> Result<Exit, Ended> {
    let archives: Vec<Archive> = Archive::all(&command.of.backups, &command.of.key.key_file)?;
    let work = WorkFolder::new()?;
    let rehearse = |archive: Option<&Archive>, printer: &mut Printer<'_>| {
        let mut restore =
            RestoreCommand::new(command.of.backups.clone(), command.of.key.clone(), work.path().join("data"));
        restore.memory = command.memory;
        remove_folder(&restore.data)?;
        restore_from(archive, &restore, Arc::clone(domains), printer)
    };
    if archives.is_empty() {
        let restored = rehearse(None, printer)?;
        // The restore has named those that it has passed over.
        let is_sound = command.newest || Backups::look(&command.of.backups)?.unusable.is_empty();
        let mut value: Value = proof(&restored);
        let has_findings = !restored.findings().is_empty();
        value["sound"] = (is_sound && !has_findings).into();
        printer.answer(&value, || words(&restored))?;
        return Ok(match (is_sound, has_findings) {
            (false, _) => Exit::DataDirectory,
            (true, true) => Exit::No,
            (true, false) => Exit::Success,
        });
    }
    let mut has_findings = false;
    let exit = archive::each(&archives, printer, |archive, printer| {
        let survey = Survey::take(archive, if command.newest { Scope::Newest } else { Scope::All })?;
        let restored: Option<Restored> =
            survey.reaches_end.then(|| rehearse(Some(archive), printer)).transpose()?;
        let mut value: Value = restored.as_ref().map_or(json!({}), proof);
        value["archive"] = archive.place().into();
        let is_exact = restored.as_ref().is_none_or(|restored| restored.findings().is_empty());
        has_findings |= !is_exact;
        value["sound"] = (survey.is_sound() && is_exact).into();
        value["objects"] = survey.objects.into();
        value["bytes"] = survey.bytes.into();
        value["losses"] = json!(survey.losses);
        printer.answer(&value, || text(archive, &survey, restored.as_ref()))?;
        Ok(survey.is_sound())
    })?;
    Ok(if exit == Exit::Success && has_findings { Exit::No } else { exit })
}

fn proof(restored: &Restored) -> Value {
    let members = ["slot", "time", "digest", "entities", "live_keys", "findings"];
    let mut value: Value = members.into_iter().map(|name| (name, restored.document[name].clone())).collect();
    value["sound"] = restored.findings().is_empty().into();
    value
}

fn words(restored: &Restored) -> String {
    let member = |name: &str| restored.document[name].to_string().replace('"', "");
    let findings: String = restored.findings().iter().flat_map(|finding| ["\n", finding]).collect();
    format!(
        "a restore through slot {}, at {}, has worked: {} entities, {} live keys, digest {}{findings}",
        member("slot"),
        member("time"),
        member("entities"),
        member("live_keys"),
        member("digest")
    )
}

fn text(archive: &Archive, survey: &Survey, restored: Option<&Restored>) -> String {
    let read = format!(
        "{}: read {} objects, {}",
        archive.place(),
        survey.objects,
        super::progress::mib(survey.bytes)
    );
    let end = match (restored, survey.reach) {
        (Some(restored), _) => words(restored),
        (None, Some(reach)) => format!("NO SLOT AFTER {reach} can be restored"),
        (None, None) => "NO SLOT can be restored".to_owned(),
    };
    [vec![read], archive::losses(survey), vec![end]].concat().join("\n")
}
