//! A client and a worker with tonic. Both continue when a node is lost. docs/using/grpc.md shows how to run them.

mod cluster;

#[allow(dead_code, clippy::all, clippy::pedantic)]
mod protos {
    include!(concat!(env!("OUT_DIR"), "/protos.rs"));
}

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use sha2::{Digest, Sha256};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until, timeout_at};
use tokio_stream::StreamExt;
use ulid::Ulid;

use cluster::{Cluster, with_deadline};
use protos::gearmesh::v1::{
    job_service_client::JobServiceClient as Jobs, payload_service_client::PayloadServiceClient as Payloads,
    worker_service_client::WorkerServiceClient as Workers, *,
};

type Fallible<T> = Result<T, Box<dyn Error + Send + Sync>>;
/// A payload or result: its bytes, or the reference to their upload.
type Content = (Vec<u8>, Option<Blob>);

/// A larger payload or result is uploaded in chunks of this size.
const CHUNK_BYTES: usize = 128 * 1024;
/// The default duration of a lease, for an answer without a remaining time.
const LEASE: Duration = Duration::from_secs(60);
const EXTEND_EVERY: Duration = Duration::from_secs(5);
/// Time for which a job may continue after SIGTERM.
const FINISH: Duration = Duration::from_secs(10);

#[tokio::main]
async fn main() -> Fallible<()> {
    let cluster = Arc::new(Cluster::connect()?);
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    match arguments.split_first() {
        Some((command, [])) if command == "work" => work_until_signal(&cluster).await,
        Some((command, texts)) if command == "submit" => {
            let lines = texts.is_empty().then(|| std::io::stdin().lines());
            for text in texts.iter().cloned().map(Ok).chain(lines.into_iter().flatten()) {
                println!("{}", String::from_utf8(submit(&cluster, text?.into()).await?)?);
            }
            Ok(())
        }
        _ => Err("usage: reverse work | submit [TEXT...]".into()),
    }
}

/// The worker stops a handler at its next `await`. Put long computations into `spawn_blocking`.
async fn handle(text: String) -> Fallible<String> {
    Ok(text.chars().rev().collect())
}

async fn submit(cluster: &Cluster, bytes: Vec<u8>) -> Fallible<Vec<u8>> {
    let (payload, payload_blob) = upload_if_large(cluster, bytes).await?;
    // With its own id, a repeated submission creates no second job.
    let id = Ulid::new().to_string();
    let job = JobSpec { id: id.clone(), function: "reverse".into(), payload, payload_blob, ..Default::default() };
    let request = &SubmitJobRequest { job: Some(job), ..Default::default() };
    cluster.call(|node| async { Jobs::new(node).submit_job(with_deadline(request)).await }).await?;
    let watch = &WatchJobRequest { job_id: id.clone(), ..Default::default() };
    let events: Vec<JobEvent> = cluster
        .call(|node| async { Jobs::new(node).watch_job(watch.clone()).await?.into_inner().collect::<Result<_, _>>().await })
        .await?;
    let ended = events.into_iter().next_back().ok_or("the job has no events")?;
    if ended.state() != JobState::Succeeded {
        return Err(format!("job {id}: {}", ended.error.unwrap_or_default().message).into());
    }
    let request = DownloadPayloadRequest { job_id: id, part: PayloadPart::Result.into(), ..Default::default() };
    download_if_large(cluster, (ended.result, ended.result_blob), &request).await
}

async fn work_until_signal(cluster: &Arc<Cluster>) -> Fallible<()> {
    let (stop, stopping) = watch::channel(false);
    let (mut terminate, mut interrupt) = (signal(SignalKind::terminate())?, signal(SignalKind::interrupt())?);
    let limit = async {
        tokio::select! { _ = terminate.recv() => {}, _ = interrupt.recv() => {} }
        stop.send_replace(true);
        sleep(Duration::from_secs(25)).await;
    };
    tokio::select! { ended = work(cluster, stopping) => ended, () = limit => Err("no node has answered".into()) }
}

async fn work(cluster: &Arc<Cluster>, mut stopping: watch::Receiver<bool>) -> Fallible<()> {
    let mut poll = LeaseJobsRequest {
        worker_name: "rust".into(),
        functions: vec!["reverse".into()],
        wait: Some(prost_types::Duration { seconds: 3, nanos: 0 }),
        request_id: Ulid::new().to_string(),
        ..Default::default()
    };
    while !*stopping.borrow() {
        let leased = cluster.call(|node| async { Workers::new(node).lease_jobs(with_deadline(&poll)).await }).await?;
        let mut jobs = leased.into_inner().assignments;
        while let Some(job) = jobs.pop() {
            // The request id changes only after a job was received. Until then, each call returns the same lease.
            poll.request_id = Ulid::new().to_string();
            match supervise(cluster, &job, &poll, &mut stopping).await {
                Ok(next) => jobs = next,
                Err(error) => eprintln!("the outcome of job {} was rejected: {error}", job.job_id),
            }
        }
    }
    Ok(())
}

async fn release(cluster: &Cluster, job: &Assignment, reason: &str) -> Fallible<Vec<Assignment>> {
    let (job_id, lease_token) = (job.job_id.clone(), job.lease_token);
    let request = &ReleaseJobRequest { job_id, lease_token, reason: reason.into(), ..Default::default() };
    cluster.lease_call(|node| async { Workers::new(node).release_job(with_deadline(request)).await }).await?;
    Ok(Vec::new())
}

/// Runs the job in a task, which also catches a panic. Returns the next jobs, if the cluster has answered with some.
/// A job that is stopped early is returned, which uses no attempt.
async fn supervise(
    cluster: &Arc<Cluster>,
    job: &Assignment,
    poll: &LeaseJobsRequest,
    stopping: &mut watch::Receiver<bool>,
) -> Fallible<Vec<Assignment>> {
    if *stopping.borrow() {
        return release(cluster, job, "NOT_STARTED").await;
    }
    let (job_id, lease_token) = (job.job_id.clone(), job.lease_token);
    let mut task = tokio::spawn(run(cluster.clone(), job.clone(), poll.clone(), stopping.clone()));
    let out_of_time = async {
        let _ = stopping.wait_for(|stopping| *stopping).await;
        sleep(FINISH).await;
    };
    let ended = tokio::select! {
        ended = &mut task => Some(ended),
        () = keep_lease(cluster, job) => None,
        () = out_of_time => None,
    };
    let error = match ended {
        Some(Ok(Ok(next))) => return Ok(next),
        Some(Ok(Err(error))) => error.to_string(),
        Some(Err(panic)) => panic.to_string(),
        None => {
            task.abort();
            return release(cluster, job, "the worker has stopped it").await;
        }
    };
    let error = JobError { code: "ERROR".into(), message: error.chars().take(4_000).collect(), ..Default::default() };
    let request = &FailJobRequest { job_id, lease_token, error: Some(error), retryable: true, ..Default::default() };
    cluster.lease_call(|node| async { Workers::new(node).fail_job(with_deadline(request)).await }).await?;
    Ok(Vec::new())
}

async fn run(
    cluster: Arc<Cluster>,
    job: Assignment,
    poll: LeaseJobsRequest,
    stopping: watch::Receiver<bool>,
) -> Fallible<Vec<Assignment>> {
    let Assignment { job_id, lease_token, payload, payload_blob, .. } = job;
    let part = PayloadPart::Payload.into();
    let input = DownloadPayloadRequest { job_id: job_id.clone(), lease_token, part, ..Default::default() };
    let payload = download_if_large(&cluster, (payload, payload_blob), &input).await?;
    let (result, result_blob) = upload_if_large(&cluster, handle(String::from_utf8(payload)?).await?.into()).await?;
    let next = (!*stopping.borrow()).then_some(poll);
    let request = &CompleteJobRequest { job_id, lease_token, result, result_blob, next, ..Default::default() };
    let answer = cluster.lease_call(|node| async { Workers::new(node).complete_job(with_deadline(request)).await }).await?;
    Ok(answer.into_inner().next.unwrap_or_default().assignments)
}

/// Extends the lease. Returns when the job is cancelled or the lease is lost.
async fn keep_lease(cluster: &Cluster, job: &Assignment) {
    let request = &ExtendLeasesRequest { lease_tokens: vec![job.lease_token], lease_duration: None };
    let (mut status, mut asked) = (job.lease.unwrap_or_default(), Instant::now());
    while !status.cancel_requested {
        let ends = asked + status.remaining.and_then(|time| time.try_into().ok()).unwrap_or(LEASE);
        sleep_until(ends.min(asked + EXTEND_EVERY)).await;
        asked = Instant::now();
        let extend = cluster.lease_call(|node| async { Workers::new(node).extend_leases(with_deadline(request)).await });
        let Ok(Ok(answer)) = timeout_at(ends, extend).await else { return };
        let Some(LeaseExtension { error: None, lease, .. }) = answer.into_inner().extensions.pop() else { return };
        status = lease.unwrap_or_default();
    }
}

async fn upload_if_large(cluster: &Cluster, bytes: Vec<u8>) -> Fallible<Content> {
    if bytes.len() <= CHUNK_BYTES {
        return Ok((bytes, None));
    }
    let chunks: &Vec<_> = &bytes.chunks(CHUNK_BYTES).map(|data| UploadPayloadRequest { size: 0, data: data.into() }).collect();
    let upload = cluster.call(|node| async { Payloads::new(node).upload_payload(tokio_stream::iter(chunks.clone())).await });
    Ok((Vec::new(), upload.await?.into_inner().blob))
}

async fn download_if_large(cluster: &Cluster, content: Content, request: &DownloadPayloadRequest) -> Fallible<Vec<u8>> {
    let (_, Some(blob)) = content else { return Ok(content.0) };
    let chunks: Vec<DownloadPayloadResponse> = cluster
        .call(|node| async {
            Payloads::new(node).download_payload(request.clone()).await?.into_inner().collect::<Result<_, _>>().await
        })
        .await?;
    let bytes: Vec<u8> = chunks.into_iter().flat_map(|chunk| chunk.data).collect();
    if Sha256::digest(&bytes)[..] != blob.sha256 {
        return Err("the download is damaged".into());
    }
    Ok(bytes)
}
