//! The calls into librdkafka that its Rust wrapper lacks: topic ids, errors that name their partition, a flush that
//! ends the linger, and a token before the first poll.
#![allow(unsafe_code, reason = "these are C functions")]

use std::borrow::Cow;
use std::ffi::{CStr, CString, c_char, c_void};
use std::ptr::{null, null_mut};
use std::rc::Rc;
use std::time::Duration;

use rdkafka::bindings::{self as c, rd_kafka_event_t, rd_kafka_message_t, rd_kafka_queue_t};
use rdkafka::client::{Client, OAuthToken};
use rdkafka::consumer::Consumer as _;
use rdkafka::error::RDKafkaErrorCode as Code;

use crate::Failure;
use crate::brokers::{Consumer, Noted, PATIENCE};

/// What the brokers say of a topic.
#[derive(Clone, Debug)]
pub(crate) struct Described {
    /// Another one each time the topic is created; 0 before Kafka 2.8.
    pub(crate) id: u128,
    /// For each partition its in-sync replicas; 0 while it has no leader.
    pub(crate) in_sync: Vec<usize>,
    /// Whether this user may write, if the brokers tell.
    pub(crate) writable: Option<bool>,
}

/// A consumer whose partitions are assigned by hand. Drop it after its records, which [`Rc`] sees to.
pub(crate) struct Fetcher {
    queue: Owned<rd_kafka_queue_t>,
    pub(crate) consumer: Consumer,
}

/// What a [`Fetcher`] has next. One partition's news come in its order.
pub(crate) enum Polled {
    Record(Fetched),
    /// The partition has nothing committed from this offset on, for now.
    End(At),
    /// Without a place it concerns the whole client.
    Failed(Option<At>, Code),
    Log(String),
}

/// An offset of a partition.
pub(crate) struct At {
    pub(crate) topic: String,
    pub(crate) partition: i32,
    pub(crate) offset: u64,
}

/// A record, in the library's memory.
pub(crate) struct Fetched {
    message: *const rd_kafka_message_t,
    _event: Owned<rd_kafka_event_t>,
    _fetcher: Rc<Fetcher>,
}

/// An object of the library, with the function that destroys it.
// SAFETY: only `drop` calls that function.
struct Owned<T>(*mut T, unsafe extern "C" fn(*mut T));

impl<T> Drop for Owned<T> {
    fn drop(&mut self) {
        if !self.0.is_null() {
            // SAFETY: each is made from a pointer that the library has just handed over, with that type's destructor.
            unsafe { self.1(self.0) }
        }
    }
}

impl Fetcher {
    /// The consumer must have a `group.id`.
    pub(crate) fn new(consumer: Consumer) -> Rc<Fetcher> {
        // SAFETY: the client lives, and the order of the fields drops the queue before it.
        let queue = unsafe { c::rd_kafka_queue_get_consumer(consumer.client().native_ptr()) };
        assert!(!queue.is_null(), "the consumer has no group");
        Rc::new(Fetcher { queue: Owned(queue, c::rd_kafka_queue_destroy), consumer })
    }

    pub(crate) fn poll(self: &Rc<Fetcher>, wait: Duration) -> Option<Polled> {
        // SAFETY: the queue lives. Each accessor gets an event of its own type, and what it returns lives as long as
        // that event: texts are copied here, and a record keeps its event.
        unsafe {
            let event = c::rd_kafka_queue_poll(self.queue.0, wait.as_millis() as i32);
            let event = Owned(event, c::rd_kafka_event_destroy);
            match c::rd_kafka_event_type(event.0.as_ref()?) {
                c::RD_KAFKA_EVENT_FETCH => {
                    let message = c::rd_kafka_event_message_next(event.0);
                    assert!(!message.is_null(), "a fetched event has a record");
                    Some(Polled::Record(Fetched { message, _event: event, _fetcher: Rc::clone(self) }))
                }
                c::RD_KAFKA_EVENT_ERROR => {
                    let at = Owned(
                        c::rd_kafka_event_topic_partition(event.0),
                        c::rd_kafka_topic_partition_destroy,
                    );
                    let at = at.0.as_ref().map(|at| At {
                        topic: text(at.topic).into_owned(),
                        partition: at.partition,
                        offset: at.offset.max(0).cast_unsigned(),
                    });
                    Some(match (at, Code::from(c::rd_kafka_event_error(event.0))) {
                        (Some(at), Code::PartitionEOF) => Polled::End(at),
                        (at, code) => Polled::Failed(at, code),
                    })
                }
                c::RD_KAFKA_EVENT_LOG => {
                    let (mut facility, mut line, mut level) = (null(), null(), 0);
                    let has_line = c::rd_kafka_event_log(event.0, &mut facility, &mut line, &mut level) == 0;
                    has_line.then(|| Polled::Log(text(line).into_owned()))
                }
                c::RD_KAFKA_EVENT_OAUTHBEARER_TOKEN_REFRESH => {
                    let renewed = self.consumer.context().log_in(self.consumer.client());
                    renewed.err().map(|_| Polled::Failed(None, Code::Authentication))
                }
                _ => None,
            }
        }
    }
}

impl Fetched {
    fn message(&self) -> &rd_kafka_message_t {
        // SAFETY: it lies in the event that this keeps.
        unsafe { &*self.message }
    }

    pub(crate) fn topic(&self) -> &[u8] {
        // SAFETY: the record holds a reference to its topic, whose name ends with a zero.
        unsafe { CStr::from_ptr(c::rd_kafka_topic_name(self.message().rkt)).to_bytes() }
    }

    pub(crate) fn partition(&self) -> i32 {
        self.message().partition
    }

    pub(crate) fn offset(&self) -> u64 {
        self.message().offset.cast_unsigned()
    }

    pub(crate) fn key(&self) -> Option<&[u8]> {
        // SAFETY: the record owns these bytes.
        unsafe { bytes(self.message().key, self.message().key_len) }
    }

    pub(crate) fn value(&self) -> Option<&[u8]> {
        // SAFETY: the record owns these bytes.
        unsafe { bytes(self.message().payload, self.message().len) }
    }

    pub(crate) fn timestamp_ms(&self) -> i64 {
        // SAFETY: the record lives, and the kind of the time stamp is optional.
        unsafe { c::rd_kafka_message_timestamp(self.message, null_mut()) }
    }

    pub(crate) fn headers(&self) -> impl Iterator<Item = (Cow<'_, str>, Option<&[u8]>)> {
        let mut headers = null_mut();
        // SAFETY: the record lives and owns its headers. Without any, the pointer stays null.
        unsafe { c::rd_kafka_message_headers(self.message, &mut headers) };
        (0..).map_while(move |at| {
            let (mut name, mut value, mut length) = (null(), null(), 0);
            // SAFETY: the library checks the index, and sets all three if it finds the header.
            unsafe {
                let found =
                    c::rd_kafka_header_get_all(headers.as_ref()?, at, &mut name, &mut value, &mut length);
                (Code::from(found) == Code::NoError).then(|| (text(name), bytes(value, length)))
            }
        })
    }

    /// The last header of this name.
    pub(crate) fn header(&self, name: &str) -> Option<&[u8]> {
        self.headers().filter(|(found, _)| found == name).last()?.1
    }
}

/// Asks the brokers, past the library's cache.
pub(crate) fn describe(client: &Client<Noted>, topic: &str) -> Result<Described, Code> {
    let name = CString::new(topic).map_err(|_| Code::InvalidTopic)?;
    let (client, mut names, mut said) = (client.native_ptr(), [name.as_ptr()], [0; 256]);
    // SAFETY: the client and the name outlive these calls, which copy what they keep. All that is read below lies in
    // the event, within the counts that the library gives.
    unsafe {
        let topics = c::rd_kafka_TopicCollection_of_topic_names(names.as_mut_ptr(), 1);
        let topics = Owned(topics, c::rd_kafka_TopicCollection_destroy);
        let options =
            c::rd_kafka_AdminOptions_new(client, c::rd_kafka_admin_op_t::RD_KAFKA_ADMIN_OP_DESCRIBETOPICS);
        let options = Owned(options, c::rd_kafka_AdminOptions_destroy);
        c::rd_kafka_AdminOptions_set_request_timeout(
            options.0,
            PATIENCE.as_millis() as i32,
            said.as_mut_ptr(),
            said.len(),
        );
        drop(Owned(
            c::rd_kafka_AdminOptions_set_include_authorized_operations(options.0, 1),
            c::rd_kafka_error_destroy,
        ));
        let queue = Owned(c::rd_kafka_queue_new(client), c::rd_kafka_queue_destroy);
        c::rd_kafka_DescribeTopics(client, topics.0, options.0, queue.0);
        let event = Owned(
            c::rd_kafka_queue_poll(queue.0, 2 * PATIENCE.as_millis() as i32),
            c::rd_kafka_event_destroy,
        );
        if event.0.is_null() {
            return Err(Code::OperationTimedOut);
        }
        check(c::rd_kafka_event_error(event.0))?;
        let result = c::rd_kafka_event_DescribeTopics_result(event.0).as_ref().ok_or(Code::BadMessage)?;
        let found = *list(|count| c::rd_kafka_DescribeTopics_result_topics(result, count))
            .first()
            .ok_or(Code::UnknownTopic)?;
        check(c::rd_kafka_error_code(c::rd_kafka_TopicDescription_error(found)))?;
        let partitions = list(|count| c::rd_kafka_TopicDescription_partitions(found, count));
        let mut in_sync = vec![0; partitions.len()];
        for info in partitions.iter().filter(|info| !c::rd_kafka_TopicPartitionInfo_leader(**info).is_null())
        {
            if let Some(copies) = in_sync.get_mut(c::rd_kafka_TopicPartitionInfo_partition(*info) as usize) {
                *copies = list(|count| c::rd_kafka_TopicPartitionInfo_isr(*info, count)).len();
            }
        }
        let may = list(|count| c::rd_kafka_TopicDescription_authorized_operations(found, count).cast_mut());
        let id = c::rd_kafka_TopicDescription_topic_id(found);
        let halves =
            [c::rd_kafka_Uuid_most_significant_bits(id), c::rd_kafka_Uuid_least_significant_bits(id)];
        Ok(Described {
            id: u128::from(halves[0].cast_unsigned()) << 64 | u128::from(halves[1].cast_unsigned()),
            in_sync,
            writable: (!may.is_empty())
                .then(|| may.contains(&c::rd_kafka_AclOperation_t::RD_KAFKA_ACL_OPERATION_WRITE)),
        })
    }
}

/// Sends at once what a producer holds. True if the brokers have acknowledged all of it in time.
pub(crate) fn flush(client: &Client<Noted>, wait: Duration) -> bool {
    // SAFETY: the client lives.
    check(unsafe { c::rd_kafka_flush(client.native_ptr(), wait.as_millis() as i32) }).is_ok()
}

/// Gives a client the token for its next logins.
pub(crate) fn set_token(client: &Client<Noted>, token: OAuthToken) -> Result<(), Failure> {
    let unusable = || Failure::from("kafka.sasl: the file has no token that OAUTHBEARER allows");
    let (Ok(value), Ok(user)) = (CString::new(token.token), CString::new(token.principal_name)) else {
        return Err(unusable());
    };
    let (client, mut said) = (client.native_ptr(), [0; 256]);
    // SAFETY: the client lives, the library copies both texts, and `said` has the length that is given.
    let set = unsafe {
        let (said, room) = (said.as_mut_ptr(), said.len());
        c::rd_kafka_oauthbearer_set_token(
            client,
            value.as_ptr(),
            token.lifetime_ms,
            user.as_ptr(),
            null_mut(),
            0,
            said,
            room,
        )
    };
    check(set).map_err(|_| unusable())
}

fn check(error: c::rd_kafka_resp_err_t) -> Result<(), Code> {
    match Code::from(error) {
        Code::NoError => Ok(()),
        code => Err(code),
    }
}

/// # Safety
/// `get` returns null, or an array with as many elements as it has told. The array lives for `'a`.
unsafe fn list<'a, T>(get: impl FnOnce(*mut usize) -> *mut T) -> &'a [T] {
    let mut count = 0;
    let first = get(&mut count);
    // SAFETY: the caller's promise.
    if first.is_null() { &[] } else { unsafe { std::slice::from_raw_parts(first, count) } }
}

/// # Safety
/// It is null, or so many bytes live there for `'a`.
unsafe fn bytes<'a>(first: *const c_void, length: usize) -> Option<&'a [u8]> {
    // SAFETY: the caller's promise.
    (!first.is_null()).then(|| unsafe { std::slice::from_raw_parts(first.cast(), length) })
}

/// # Safety
/// It ends with a zero, and lives for `'a`.
unsafe fn text<'a>(first: *const c_char) -> Cow<'a, str> {
    // SAFETY: the caller's promise.
    unsafe { CStr::from_ptr(first) }.to_string_lossy()
}
