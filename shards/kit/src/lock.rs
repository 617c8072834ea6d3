//! [`check`], and its lock file: what each version of a typed domain did when it was first tested.
//!
//! The file holds the events themselves, so a later release of the kit may draw other ones.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

use assize_domain::notation::Schema;
use assize_domain::notation::schema::INTERNAL;
use assize_domain::reach::Excess;
use assize_domain::{DomainId, Payload, Placement, StreamTime};
use assize_typed::Logic;
use assize_wire::Hash;
use assize_wire::submitters::Submitter;
use serde_json::{Value, json};

use crate::books::Evaluated;
use crate::drawn::{EVENTS, draw, json_of, play, schema_of};
use crate::sandbox::{BEGIN_NS, SECOND_NS, Sent};
use crate::versions::domains;
use crate::{Draft, Kit, Sandbox, Scenario, Status};

/// The one test that each typed domain needs. It runs [`Kit`] with events drawn from the types, and keeps `NAME.lock`
/// beside the crate's `Cargo.toml`. It adds new versions to that file. `ASSIZE_RELOCK=N` records version N again.
///
/// # Panics
/// When a locked version has changed, the rules panic, a timer stays due, or the kit finds something.
pub fn check<L: Logic>() {
    check_with::<L>(&[]);
}

/// [`check`], which also runs these scenarios and locks their events. Drawn events rarely pass the checks of real
/// rules, and the lock guards only what was applied. The file keeps a scenario after you have changed or removed it.
///
/// # Panics
/// As [`check`].
pub fn check_with<L: Logic>(scenarios: &[Scenario<L>]) {
    let folder: PathBuf = env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default().into();
    let relock: Option<u16> = env::var("ASSIZE_RELOCK").ok().map(|version| {
        version
            .parse()
            .unwrap_or_else(|_| panic!("ASSIZE_RELOCK is '{version}'; expected the number of a version"))
    });
    let sandbox: Sandbox<L> = Sandbox::new();
    let schema: Schema = schema_of(&sandbox);
    // Spoiled bytes make huge numbers, whose overflows are faults. `check_lock` looks for other panics.
    let checked = Kit::new(domains::<L>).faults_expected().check(|dice, now| {
        let Payload { version, bytes } = draw(sandbox.notation(), &schema, dice, 0, now);
        Draft { domain: DomainId(L::ID), version, payload: bytes }
    });
    let checked = scenarios.iter().fold(checked, |checked, scenario| {
        let draft = |Sent { payload: event, .. }| Draft {
            domain: DomainId(L::ID),
            version: event.version,
            payload: event.bytes,
        };
        checked.and_then(|_| {
            Kit::new(domains::<L>)
                .faults_expected()
                .seeds(1)
                .check_these(&Vec::from_iter(history(*scenario).map(draft)))
        })
    });
    let locked = || check_lock_with::<L>(&folder.join(format!("{}.lock", L::NAME)), relock, scenarios);
    if let Err(why) = checked.map_err(|failure| failure.to_string()).and_then(|_| locked()) {
        panic!("{why}");
    }
}

/// Compares each version of `L` with the lock file at `path`. It adds new ones, and records `relock` again.
///
/// # Errors
/// What has changed or is wrong, and what to do. The file stays as it was.
pub fn check_lock<L: Logic>(path: &Path, relock: Option<u16>) -> Result<(), String> {
    check_lock_with::<L>(path, relock, &[])
}

/// The same with scenarios, as [`check_with`] has them.
///
/// # Errors
/// As [`check_lock`].
pub fn check_lock_with<L: Logic>(
    path: &Path,
    relock: Option<u16>,
    scenarios: &[Scenario<L>],
) -> Result<(), String> {
    let file = path.display();
    let before: String = match fs::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        read => read.map_err(|error| format!("{file}: {error}"))?,
    };
    let mut locked: BTreeMap<u16, String> = sections(&before).ok_or_else(|| format!("{file} {DAMAGED}"))?;
    locked.retain(|version, _| Some(*version) != relock);
    if let Some(lost) = locked.keys().find(|version| *version > L::VERSIONS.end()) {
        return Err(format!(
            "{file} has version {lost}, which `VERSIONS` lacks. If no cluster has run it: ASSIZE_RELOCK={lost} cargo test"
        ));
    }
    for version in L::VERSIONS {
        let in_version = |why: String| format!("version {version} of {}: {why}", L::NAME);
        let is_new: bool = !locked.contains_key(&version);
        let section: &mut String = locked.entry(version).or_default();
        if is_new {
            *section = record::<L>(sandbox_of(version)).map_err(in_version)?;
        }
        if let Some(kind) = changed_form(&sandbox_of::<L>(version), section) {
            return Err(in_version(format!(
                "the kind `{kind}` cannot get or lose the mark `compact`, also not in a new version, because its \
                 stored states would be misread. Move its entities to a new kind with a backfill (`sweep`).\n\
                 If no cluster has run these rules yet, remove {file}"
            )));
        }
        compare::<L>(version, section).map_err(|what| {
            let (name, first, next) = (L::NAME, *L::VERSIONS.start(), L::VERSIONS.end() + 1);
            format!(
                "version {version} of {name} differs from {file}: {what}\n\
                 A replica that replays its log would compute other outcomes. Add a version: set \
                 `const VERSIONS: Versions = {first}..={next};`, mark new variants and fields with `#[since({next})]`, \
                 and put new rules under `if tx.version() >= {next}`. `#[added]` is for modules: here it changes every version.\n\
                 If no cluster has run version {version} yet: ASSIZE_RELOCK={version} cargo test") })?;
        for scenario in scenarios {
            let lines: String = record_scenario(version, *scenario).map_err(in_version)?;
            if !section.contains(&lines) {
                section.push_str(&lines);
            }
        }
        match blind_spots(&sandbox_of::<L>(version), section).map(in_version) {
            Some(why) if is_new => return Err(why),
            // A test that passes hides what `eprintln!` writes.
            Some(why) => {
                drop(io::Write::write_all(&mut io::stderr(), format!("warning: {why}\n").as_bytes()))
            }
            None => {}
        }
    }
    let after: String =
        locked.iter().fold(HEAD.into(), |text, (version, lines)| format!("{text}version {version}\n{lines}"));
    if after.lines().eq(before.lines()) {
        Ok(())
    } else {
        fs::write(path, after).map_err(|error| format!("{file}: {error}"))
    }
}

/// The lines of each version.
fn sections(text: &str) -> Option<BTreeMap<u16, String>> {
    let (mut sections, mut version): (BTreeMap<u16, String>, Option<u16>) = Default::default();
    for line in text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        match line.strip_prefix("version ") {
            Some(number) => version = Some(number.parse().ok()?),
            None => writeln!(sections.entry(version?).or_default(), "{line}").ok()?,
        }
    }
    Some(sections)
}

/// What clients rely on, one line each. The reasons come last, because a later version may append some.
fn interface<L: Logic>(sandbox: &Sandbox<L>) -> Vec<String> {
    let Schema { mut events, states, response } = schema_of(sandbox);
    // Who may send an event changes no outcome.
    for event in events.iter_mut().filter_map(|(_, event)| event.as_object_mut()) {
        event.remove(INTERNAL);
    }
    let reasons: String =
        (1..=u8::MAX).map_while(|it| sandbox.domain().reason(it.into())).flat_map(|it| [it, ","]).collect();
    let mut lines: Vec<String> = vec![format!("number {}", L::ID)];
    // X19: one source gives all versions their placement, so only this file can tell that it has changed.
    let is_partitioned =
        |tag: &u8| !matches!(sandbox.domain().placement(*tag), Placement::Hashed | Placement::Unused);
    lines.extend(
        (0..=u8::MAX)
            .filter(is_partitioned)
            .map(|tag| format!("partitioned {tag}, which no version can change")),
    );
    if let Some(reach) = sandbox.domain().reach() {
        let scopes =
            (0..).zip(&events[..events.len() - 1]).map(|(number, (name, _))| (name, reach.scope(&[number])));
        lines.extend(scopes.map(|(name, it)| {
            format!("reach {name} {}", json!({"follows": it.follows, "bytes": it.changed_bytes}))
        }));
        lines.extend(reach.indexes().iter().map(|index| format!("index {index}")));
    }
    lines.extend(states.iter().map(|(kind, schema)| format!("state {kind} {schema}")));
    lines.extend(events.iter().map(|(name, schema)| format!("event {name} {schema}")));
    lines.extend([format!("response {response}"), format!("reasons :{reasons}")]);
    lines
}

/// The lines of a new version.
fn record<L: Logic>(mut sandbox: Sandbox<L>) -> Result<String, String> {
    let mut lines = interface(&sandbox);
    play(&mut sandbox, |sandbox, payload, evaluated| {
        let second = (sandbox.now.0 - BEGIN_NS) / SECOND_NS;
        lines.push(format!(
            "{second} {} {}",
            outcome(sandbox, payload, evaluated),
            json_of(sandbox, payload)
        ));
    })?;
    Ok(lines.join("\n") + "\n")
}

fn sandbox_of<L: Logic>(version: u16) -> Sandbox<L> {
    let mut sandbox: Sandbox<L> = Sandbox::new();
    sandbox.switch_to(version);
    sandbox
}

/// The events of a scenario that have JSON.
fn history<L: Logic>(scenario: Scenario<L>) -> impl Iterator<Item = Sent> {
    let mut sandbox: Sandbox<L> = Sandbox::new();
    sandbox.history = Some(Vec::new());
    scenario(&mut sandbox);
    let events = sandbox.history.take().into_iter().flatten();
    events.filter(move |Sent { payload: event, .. }| {
        sandbox.notation().event_to_json(event.version, &event.bytes).is_some()
    })
}

/// What a version makes of those events.
fn record_scenario<L: Logic>(version: u16, scenario: Scenario<L>) -> Result<String, String> {
    let (mut sandbox, mut lines) = (sandbox_of::<L>(version), format!("{SCENARIO}\n"));
    let mut caller = Submitter::default();
    for Sent { time: now, by, payload } in history(scenario) {
        if std::mem::replace(&mut caller, by) != by {
            lines += &format!("{CALLER}{}\n", by.name().unwrap_or_default());
        }
        let second: u64 = (now.0 - BEGIN_NS).div_ceil(SECOND_NS);
        sandbox.now = StreamTime(BEGIN_NS + second * SECOND_NS);
        let (evaluated, event) = (
            sandbox.evaluate_as(by, &payload),
            sandbox.notation().event_to_json(payload.version, &payload.bytes),
        );
        // The events of a later version may still change.
        if evaluated.ending.status != Status::Invalid {
            lines += &format!(
                "{second} {} {}\n",
                outcome(&sandbox, &payload, &evaluated),
                event.unwrap_or_default()
            );
        }
    }
    sandbox.check_indexes().map(|()| lines)
}

/// Names the events that these lines never apply.
fn blind_spots<L: Logic>(sandbox: &Sandbox<L>, section: &str) -> Option<String> {
    let applied =
        section.lines().filter_map(|line| line.split_once(' ')?.1.strip_prefix("applied/")?.split_once(' '));
    let mut names: Vec<&str> = schema_of(sandbox).events.iter().map(|(name, _)| *name).collect();
    names.pop();
    for event in applied.filter_map(|(_, event)| serde_json::from_str::<Value>(event).ok()) {
        names.retain(|name| event.get(name).or(event["timer"]["event"].get(name)).is_none());
    }
    (!names.is_empty()).then(|| {
        format!(
            "the lock has never seen `{}` applied, so it would miss a change of those rules. \
             Write a scenario that applies each, and give it to `assize_kit::check_with`",
            names.join("`, `")
        )
    })
}

/// A kind whose states are compact either now or in these lines, but not in both (A27).
fn changed_form<L: Logic>(sandbox: &Sandbox<L>, section: &str) -> Option<&'static str> {
    schema_of(sandbox).states.into_iter().find_map(|(kind, now)| {
        let head = format!("state {kind} ");
        let was: Value =
            serde_json::from_str(section.lines().find_map(|line| line.strip_prefix(&head))?).ok()?;
        (was["x-compact"] != now["x-compact"]).then_some(kind)
    })
}

/// The innermost member in which two lines of the interface differ.
fn changed_type(was: &str, now: &str) -> String {
    let parsed = |line: &str| {
        let (head, json) = line.split_at(line.find(" {")?);
        Some((head.to_owned(), serde_json::from_str::<Value>(json).ok()?))
    };
    let Some(((mut place, mut was), (_, mut now))) =
        parsed(was).zip(parsed(now)).filter(|(was, now)| was.0 == now.0)
    else {
        return format!("its types have changed\n  was  {was}\n  is   {now}");
    };
    loop {
        let names =
            [&was, &now].into_iter().filter_map(|it| it["properties"].as_object()).flat_map(|all| all.keys());
        let choices = 0..was["anyOf"].as_array().map_or(0, Vec::len);
        let inner = names
            .map(|name| format!("/properties/{name}"))
            .chain(choices.map(|at| format!("/anyOf/{at}")))
            .chain(["/items".into()]);
        let Some(path) = { inner }
            .find(|path| was.pointer(path) != now.pointer(path))
            .filter(|_| was["type"] == now["type"])
        else {
            return format!("its types have changed\n  in   {place}\n  was  {was}\n  is   {now}");
        };
        place.extend(path.strip_prefix("/properties/").map(|name| format!(".{name}")));
        [was, now] = [was, now].map(|it| it.pointer(&path).cloned().unwrap_or_default());
    }
}

/// The first difference from a version's lines.
fn compare<L: Logic>(version: u16, section: &str) -> Result<(), String> {
    let (mut sandbox, mut lines) = (sandbox_of::<L>(version), section.lines());
    for now in interface(&sandbox) {
        let was: &str = lines.next().ok_or(DAMAGED)?;
        if was != now && !(was.starts_with("reasons") && now.starts_with(was)) {
            return Err(changed_type(was, &now));
        }
    }
    if lines.clone().take_while(|line| *line != SCENARIO).count() != EVENTS {
        return Err(DAMAGED.into());
    }
    let mut by = Submitter::default();
    for (at, line) in lines.enumerate() {
        if line == SCENARIO {
            sandbox = sandbox_of(version);
            by = Submitter::default();
            continue;
        }
        if let Some(name) = line.strip_prefix(CALLER) {
            by = Submitter::named(name).ok_or(DAMAGED)?;
            continue;
        }
        let [second, was, event] = line.splitn(3, ' ').collect::<Vec<&str>>()[..] else {
            return Err(DAMAGED.into());
        };
        sandbox.now =
            StreamTime(BEGIN_NS + u64::from(second.parse::<u32>().map_err(|_| DAMAGED)?) * SECOND_NS);
        let payload: Payload =
            sandbox.encode(event).map_err(|error| format!("{event} is no event now: {error}"))?;
        let evaluated: Evaluated = sandbox.evaluate_as(by, &payload);
        let now: String = outcome(&sandbox, &payload, &evaluated);
        if now != was {
            let [was, now] = [was, &now].map(|outcome| outcome.split('/').next().unwrap_or_default());
            let how: &str = if was == now { ", with another response, state or timer" } else { "" };
            return Err(format!(
                "event {} has another outcome\n  event  {event}\n  was    {was}\n  is     {now}{how}",
                at + 1
            ));
        }
    }
    Ok(())
}

/// How an event ended, and a digest of its bytes and of all that it did.
fn outcome<L: Logic>(
    sandbox: &Sandbox<L>,
    payload: &Payload,
    Evaluated { ending, .. }: &Evaluated,
) -> String {
    let mut all: Vec<u8> = Vec::new();
    let mut add = |bytes: Option<&[u8]>| {
        all.extend(bytes.map_or(u16::MAX, |bytes| bytes.len() as u16).to_le_bytes());
        all.extend(bytes.unwrap_or_default());
    };
    add(Some(&payload.bytes));
    // The figures of `too_much` are the engine's, and released lock files have none.
    add(Some(if Excess::of(ending.reason, &ending.response).is_some() { &[] } else { &ending.response }));
    for change in &ending.changes {
        add(Some(&change.entity.0.to_le_bytes()));
        add(change.state.as_deref());
        add(sandbox
            .timer(change.entity)
            .map(|(due, event)| [&due.0.to_le_bytes()[..], &event.bytes].concat())
            .as_deref());
    }
    let reason: Option<&str> = sandbox.domain().reason(ending.reason).filter(|words| !words.contains(' '));
    let [a, b, c, d, ..] = Hash::of(&all).0;
    format!(
        "{}/{:08x}",
        reason.map_or_else(|| ending.status.to_string(), str::to_owned),
        u32::from_be_bytes([a, b, c, d])
    )
}

const SCENARIO: &str = "scenario";
/// The later events of a scenario are those of the identity behind this.
const CALLER: &str = "by:";
const HEAD: &str = "# Written by assize_kit::check. Commit it, and do not edit it.\n";
const DAMAGED: &str = "is damaged: restore the lock file from version control";
