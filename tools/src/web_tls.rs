//! TLS under `ureq`, by the client library's stream, so that all tools read the same files and say the same words.

use std::fmt;
use std::io::{Read, Write};

use assize_tls::{Identity, Protocol, Stream};
use ureq::Error;
use ureq::unversioned::transport::{
    Buffers, ConnectionDetails, Connector, LazyBuffers, NextTimeout, Transport, TransportAdapter,
};

#[derive(Debug)]
pub(crate) struct WithIdentity(pub(crate) Identity);

struct Sealed(Stream<TransportAdapter>, LazyBuffers);

impl<Below: Transport> Connector<Below> for WithIdentity {
    type Out = Box<dyn Transport>;

    fn connect(&self, to: &ConnectionDetails, below: Option<Below>) -> Result<Option<Self::Out>, Error> {
        // The way to a proxy.
        if !to.needs_tls() {
            return Ok(below.map(Transport::boxed));
        }
        let mut socket =
            TransportAdapter::new(below.ok_or(Error::ConnectionFailed)?.boxed(), to.current_time.clone());
        socket.set_timeout(to.timeout);
        let mut stream =
            Stream::tls(socket, &self.0, (0, to.uri.host().unwrap_or_default()), Protocol::Http)?;
        stream.flush()?;
        Ok(Some(
            Sealed(stream, LazyBuffers::new(to.config.input_buffer_size(), to.config.output_buffer_size()))
                .boxed(),
        ))
    }
}

impl Transport for Sealed {
    fn buffers(&mut self) -> &mut dyn Buffers {
        &mut self.1
    }

    fn transmit_output(&mut self, bytes: usize, within: NextTimeout) -> Result<(), Error> {
        let Sealed(stream, buffers) = self;
        stream.socket.set_timeout(within);
        Ok(stream.write_all(&buffers.output()[..bytes])?)
    }

    fn await_input(&mut self, within: NextTimeout) -> Result<bool, Error> {
        let Sealed(stream, buffers) = self;
        stream.socket.set_timeout(within);
        Ok(stream.read(buffers.input_append_buf()).inspect(|bytes| buffers.input_appended(*bytes))? > 0)
    }

    fn is_open(&mut self) -> bool {
        self.0.socket.get_mut().is_open()
    }

    fn is_tls(&self) -> bool {
        true
    }
}

impl fmt::Debug for Sealed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Sealed")
    }
}
