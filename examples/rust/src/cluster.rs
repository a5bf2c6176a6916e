//! tonic loads no service config, so this module repeats calls and chooses their node.

use std::env;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use tonic::metadata::{Ascii, MetadataValue};
use tonic::service::{Interceptor, interceptor::InterceptedService};
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint};
use tonic::{Code, Request, Status};
use ulid::Ulid;

use crate::Fallible;

const TEMPORARY: [Code; 6] =
    [Code::Unavailable, Code::Aborted, Code::DeadlineExceeded, Code::Unknown, Code::Internal, Code::Cancelled];
const CALL_LIMIT: Duration = Duration::from_secs(10);
/// Longest pause before a repetition. It is shorter for the calls that extend or end a lease.
const PAUSE_MS: u64 = 5_000;
const LEASE_PAUSE_MS: u64 = 1_000;

pub type Node = InterceptedService<Channel, Authorization>;

#[derive(Clone)]
pub struct Authorization(Option<MetadataValue<Ascii>>);

impl Interceptor for Authorization {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        request.metadata_mut().insert("gearmesh-blobs", MetadataValue::from_static("download"));
        if let Some(value) = &self.0 {
            request.metadata_mut().insert("authorization", value.clone());
        }
        Ok(request)
    }
}

pub struct Cluster {
    nodes: Vec<Node>,
    /// Position of the node that gets the calls.
    current: AtomicUsize,
}

impl Cluster {
    pub fn connect() -> Fallible<Self> {
        let ca = env::var("GEARMESH_TLS_CA").ok().map(std::fs::read).transpose()?.map(Certificate::from_pem);
        let token = env::var("GEARMESH_TOKEN").ok().filter(|_| ca.is_some());
        let authorization = Authorization(token.map(|token| format!("Bearer {token}").parse()).transpose()?);
        let scheme = if ca.is_some() { "https" } else { "http" };
        let mut nodes = Vec::new();
        for address in env::var("GEARMESH_ENDPOINT").unwrap_or("127.0.0.1:7730".into()).split(',') {
            let mut endpoint = Endpoint::from_shared(format!("{scheme}://{address}"))?
                .connect_timeout(CALL_LIMIT)
                .http2_keep_alive_interval(Duration::from_secs(10))
                .keep_alive_timeout(Duration::from_secs(5));
            if let Some(ca) = &ca {
                endpoint = endpoint.tls_config(ClientTlsConfig::new().ca_certificate(ca.clone()).timeout(CALL_LIMIT))?;
            }
            nodes.push(InterceptedService::new(endpoint.connect_lazy(), authorization.clone()));
        }
        Ok(Self { nodes, current: AtomicUsize::new(0) })
    }

    /// Sends a call to one node after the other, until one answers. All calls of this program are safe to repeat.
    pub async fn call<T, F: Future<Output = Result<T, Status>>>(&self, send: impl Fn(Node) -> F) -> Result<T, Status> {
        self.repeat(send, PAUSE_MS).await
    }

    /// Sends a call that extends or ends a lease.
    pub async fn lease_call<T, F: Future<Output = Result<T, Status>>>(&self, send: impl Fn(Node) -> F) -> Result<T, Status> {
        self.repeat(send, LEASE_PAUSE_MS).await
    }

    async fn repeat<T, F>(&self, send: impl Fn(Node) -> F, longest_pause_ms: u64) -> Result<T, Status>
    where
        F: Future<Output = Result<T, Status>>,
    {
        let mut pause_ms = 500;
        loop {
            let at = self.current.load(Relaxed);
            match send(self.nodes[at].clone()).await {
                Err(status) if is_temporary(&status) => eprintln!("trying again: {}", status.message()),
                answer => return answer,
            }
            // Another task may have left this node already.
            let _ = self.current.compare_exchange(at, (at + 1) % self.nodes.len(), Relaxed, Relaxed);
            let percent = 20 + (Ulid::new().random() % 80) as u64;
            tokio::time::sleep(Duration::from_millis(pause_ms * percent / 100)).await;
            // A growing pause lets an overloaded cluster recover.
            pause_ms = longest_pause_ms.min(2 * pause_ms);
        }
    }
}

/// RESOURCE_EXHAUSTED has a RetryInfo if a limit is reached for now, and none if the request is too large.
fn is_temporary(status: &Status) -> bool {
    match status.code() {
        Code::ResourceExhausted => String::from_utf8_lossy(status.details()).contains("google.rpc.RetryInfo"),
        code => TEMPORARY.contains(&code),
    }
}

/// Returns the request for one attempt of a unary call.
pub fn with_deadline<T: Clone>(message: &T) -> Request<T> {
    let mut request = Request::new(message.clone());
    request.set_timeout(CALL_LIMIT);
    request
}
