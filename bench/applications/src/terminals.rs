//! Callers that each wait for their answer, all on one client. A wrong or missing answer panics.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use assize_client::{Client, NewEvent, Outcome, QUERY_LOST, QueryAnswer};
use assize_domain::{DomainId, Payload};
use assize_typed::{Logic, Typed};

use crate::times::Times;

/// What a terminal sends, and how that must end.
pub enum Call<L> {
    /// An event.
    Applied(L),
    /// An event that its rules refuse.
    Rejected(L),
    /// A query at one home.
    Query(L),
}

/// An event for the client.
pub fn event<L: Logic>(event: &L) -> NewEvent {
    let Payload { version, bytes } = Typed::encode(event);
    NewEvent::new(DomainId(L::ID), version, bytes)
}

/// Runs a query.
pub fn ask<L: Logic>(client: &mut Client, query: &L) -> L::Response {
    let mut answers = std::iter::repeat_with(|| client.query(&event(query)).expect("the cluster answers"));
    let answer: QueryAnswer = answers.find(|answer| answer.reason != QUERY_LOST).expect("it asks again");
    Typed::<L>::decode(&answer.response).unwrap_or_else(|| panic!("{answer:?}"))
}

/// Runs all of these queries at once, and returns their answers in any order.
pub fn ask_all<L: Logic>(client: &mut Client, queries: impl Iterator<Item = L>) -> Vec<L::Response> {
    let mut waiting: HashMap<u64, L> =
        queries.map(|query| (client.enqueue_query(&event(&query)).expect("it fits"), query)).collect();
    let mut answers = Vec::new();
    while !waiting.is_empty() {
        client.poll(Duration::from_millis(1)).expect("the client waits");
        while let Some((number, read)) = client.poll_read() {
            let query = waiting.remove(&number).expect("it was sent");
            let answer = read[0].state.as_deref().and_then(QueryAnswer::parse).expect("it is a query");
            if answer.reason == QUERY_LOST {
                waiting.insert(client.enqueue_query(&event(&query)).expect("it fits"), query);
            } else {
                answers.push(Typed::<L>::decode(&answer.response).unwrap_or_else(|| panic!("{answer:?}")));
            }
        }
    }
    answers
}

/// Has all of these applied, in any order.
pub fn submit<L: Logic>(client: &mut Client, events: impl IntoIterator<Item = L>) {
    run(client, (4000, None), events.into_iter().map(Call::Applied));
}

/// Makes these calls from so many terminals, perhaps so many a second, and returns the time that each took. With a
/// rate, that counts from when it was due.
pub fn run<L: Logic>(
    client: &mut Client,
    (terminals, rate): (usize, Option<u32>),
    calls: impl Iterator<Item = Call<L>>,
) -> Times {
    let (mut events, mut queries, mut times) = (HashMap::new(), HashMap::new(), Times::new());
    let (mut calls, began) = ((0..).zip(calls).peekable(), Instant::now());
    while calls.peek().is_some() || events.len() + queries.len() > 0 {
        let now = Instant::now();
        let due = |number: u32| rate.map_or(now, |rate| began + Duration::from_secs(number.into()) / rate);
        while let Some((number, call)) =
            calls.next_if(|(number, _)| events.len() + queries.len() < terminals && due(*number) <= now)
        {
            match &call {
                Call::Query(query) => {
                    let query = event(query);
                    queries.insert(client.enqueue_query(&query).expect("it fits"), (due(number), query));
                }
                Call::Applied(one) | Call::Rejected(one) => {
                    events.insert(
                        client.enqueue(&event(one)).expect("it fits"),
                        (due(number), matches!(call, Call::Applied(_))),
                    );
                }
            }
        }
        let done = client.poll(Duration::from_millis(1)).expect("the client waits");
        let now = Instant::now();
        for done in done {
            let (since, applies): (Instant, bool) = events.remove(&done.ticket).expect("it was sent");
            assert!(
                matches!(&done.outcome, Outcome::Answered(answer) if answer.took_effect() == applies),
                "{done:?}"
            );
            times.add(now - since);
        }
        while let Some((number, read)) = client.poll_read() {
            let answer: Option<QueryAnswer> = read[0].state.as_deref().and_then(QueryAnswer::parse);
            let (since, query) = queries.remove(&number).expect("it was sent");
            // These queries stop no replica, so the leader was lost for another reason.
            if answer.as_ref().is_some_and(|answer| answer.reason == QUERY_LOST) {
                queries.insert(client.enqueue_query(&query).expect("it fits"), (since, query));
                continue;
            }
            assert!(answer.as_ref().is_some_and(|answer| !answer.response.is_empty()), "{answer:?}");
            times.add(now - since);
        }
    }
    times
}
