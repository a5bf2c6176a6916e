const words = (text: string): string[] => text.trim().split(/\s+/);

/**
 * The fields with texts or bytes that the role monitor may receive. Add a field only if it can never hold the content of a job or
 * the text of an error. Otherwise, hide it from callers without the permission `readJobs`. `SharedAnswer` only carries the answers of
 * other calls.
 */
export const MONITOR_TEXTS = {
  grpc: words(`
    AccessGrant.function AccessGrant.namespace AccessGrant.principal
    Cluster.answered_by Cluster.feature_level_waits_for Cluster.hash_disagreement Cluster.id Cluster.leader Cluster.name
    Finding.action Finding.check Finding.node Finding.text
    JoiningNode.name JoiningNode.peer_address
    ListJobsResponse.next_page_token ListNamespacesResponse.next_page_token ListQueuesResponse.next_page_token
    ListWorkersResponse.next_page_token NamespaceUse.name
    Node.disk_id Node.grpc_address Node.http_address Node.name Node.overload Node.peer_address Node.sickness Node.state_hash
    Node.version NodeErasure.obstacle NodeErasure.set_aside NodeReport.node
    Queue.function Queue.namespace Queue.stuck_workers QueueDefaults.on_failure QueueName.function QueueName.namespace
    ResultEviction.cause SharedAnswer.details SharedAnswer.message SharedAnswer.trailer SharedLimit.name
    WhoAmIResponse.credential WhoAmIResponse.groups WhoAmIResponse.principal
    WorkerStatus.drain WorkerStatus.functions WorkerStatus.host WorkerStatus.name WorkerStatus.namespace
  `),
  dashboard: words(`
    attention.function attention.namespace attention.problem busiest.function busiest.namespace
    cluster.accessMode cluster.id cluster.leader cluster.name limits.name restart.reason
    function.forecast function.function function.namespace function.problem
    nodes.condition nodes.conditionText nodes.grpc nodes.http nodes.name nodes.role nodes.version
    overview.namespaces status.healthy
    problems.kind problems.severity problems.text target.function target.namespace
    rows.drain rows.function rows.functions rows.host rows.name rows.namespace rows.node rows.problem
  `),
};
