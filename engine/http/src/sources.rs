//! `GET /v1/sources`: the ordered sources, as this replica's shards have them.

use assize_api::{Source, Sources};
use assize_wire::ShardId;
use assize_wire::source::SourceState;
use assize_wire::version::ENGINE;
use axum::Json;

use crate::guard::Acting;
use crate::{Problem, listing};

pub(crate) async fn list(Acting(faces, _): Acting) -> Result<Json<Sources>, Problem> {
    // Before the walk, so that the list is at least as new as this slot.
    let readings = faces.board.read();
    if !readings.is_readable() {
        return Err(Problem::not_ready_at(&faces, &readings));
    }
    let mut sources = Vec::new();
    for shard in 0..readings.shards.len() as u16 {
        let (found, ..) = listing::step(&faces, ShardId(shard), ENGINE, 0).await?;
        sources.extend(found.iter().filter_map(|(_, state)| {
            let SourceState { progress, origin, name, .. } = SourceState::parse(state.as_ref()?)?;
            Some(Source {
                name: String::from_utf8_lossy(name).into_owned(),
                taken: progress.taken,
                origin: format!("{origin:016x}"),
            })
        }));
    }
    Ok(Json(Sources { slot: readings.control.published, sources }))
}
