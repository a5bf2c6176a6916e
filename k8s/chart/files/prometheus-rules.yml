# Generated from deploy/prometheus-rules.yml by scripts/docs-alerts.mjs. Edit deploy/prometheus-rules.yml instead.
groups:
  - name: gearmesh
    rules:
      # Number of nodes that respond. It is also 0 for a cluster that has lost all its targets within the last day.
      - record: job:gearmesh_nodes_up:sum
        expr: |
          sum by (job) (up{job=~"gearmesh(/.+)?"})
          or
          0 * group by (job) (last_over_time(up{job=~"gearmesh(/.+)?"}[1d]))

      # 1 if a node accepts work, otherwise 0. A node that is down has no metrics: its name comes from those of its peers.
      - record: job_node:gearmesh_ready:max
        expr: |
          max by (job, node) (
            gearmesh_phase{phase="ready"}
            * on (job, instance) gearmesh_raft_leader_known
            * on (job, instance) group_left (node) max by (job, instance, node) (gearmesh_info)
            unless on (job, instance) gearmesh_node_sick == 1
          )
          or
          0 * group by (job, node) (label_replace(gearmesh_peer_connected, "node", "$1", "peer", "(.+)"))

      # Nodes with an old view of the queues, for example because they are cut off. A cluster without a ready node has no newer one.
      - record: job_instance:gearmesh_outdated:group
        expr: |
          group by (job, instance) (gearmesh_info and on (job, node) job_node:gearmesh_ready:max == 0)
          and on (job) job_node:gearmesh_ready:max == 1

      # Every node has the same count. The maximum hides the lower count of a restarted node that is still catching up.
      - record: job:gearmesh_schedules_skipped:max
        expr: max by (job) (gearmesh_schedule_firings_total{outcome="skipped"})

      - record: job_cause:gearmesh_failed_evicted:max
        expr: max by (job, cause) (gearmesh_jobs_evicted_total{state="failed"})

      # Time at which Prometheus first saw the present certificate. The rule keeps its own value while the expiry is unchanged,
      # so it does not depend on the retention. It must precede the next rule, whose previous value it reads.
      - record: job_instance_setting:gearmesh_certificate_first_seen:time
        expr: |
          last_over_time(job_instance_setting:gearmesh_certificate_first_seen:time[1d])
          and (
            max by (job, instance, setting) (gearmesh_tls_certificate_expiry_timestamp_seconds)
            == last_over_time(job_instance_setting:gearmesh_certificate_expiry:max[1d])
          )
          or
          time() + 0 * max by (job, instance, setting) (gearmesh_tls_certificate_expiry_timestamp_seconds)

      - record: job_instance_setting:gearmesh_certificate_expiry:max
        expr: max by (job, instance, setting) (gearmesh_tls_certificate_expiry_timestamp_seconds)

      - alert: GearmeshNoLeader
        expr: job:gearmesh_nodes_up:sum unless on (job) max by (job) (gearmesh_raft_leader_known) == 1
        for: 1m
        labels:
          severity: critical
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: Cluster {{ $labels.job }} accepts no jobs.
          description: >-
            No node of {{ $labels.job }} knows a leader. Number of nodes that respond to Prometheus: {{ $value }}.
          runbook_url: docs/operating/troubleshooting-nodes.md#no-leader-is-known-or-no-node-answers

      - alert: GearmeshRedundancyLost
        expr: job_node:gearmesh_ready:max == 0
        for: 5m
        labels:
          severity: critical
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: Node {{ $labels.node }} of {{ $labels.job }} accepts no work.
          description: >-
            {{ $labels.node }} is down, sick, not ready, or without a leader. Until it is back, {{ $labels.job }} tolerates fewer
            further failures.
          runbook_url: docs/operating/troubleshooting-nodes.md#a-node-is-not-ready

      # GearmeshRedundancyLost reports a node that is not ready. This rule covers two voters, and a ready voter that lags.
      - alert: GearmeshNoLossTolerated
        expr: |
          max by (job) (gearmesh_losses_tolerated) == 0
          and on (job) max by (job) (gearmesh_voters) > 1
          unless on (job) job_node:gearmesh_ready:max == 0
        for: 10m
        labels:
          severity: warning
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: Cluster {{ $labels.job }} tolerates the loss of no voter.
          description: >-
            All nodes of {{ $labels.job }} are ready, but the next failure of a voter stops the cluster. It has only two
            voters, or a voter lags behind.
          runbook_url: docs/operating/troubleshooting-nodes.md#no-loss-is-tolerated

      # The window joins the attempts of a node, and changes of the leader.
      - alert: GearmeshNodeCannotCatchUp
        expr: max by (job, peer, cause) (max_over_time(gearmesh_peer_cannot_catch_up[5m])) == 1
        for: 10m
        labels:
          severity: warning
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: Node {{ $labels.peer }} of {{ $labels.job }} cannot catch up ({{ $labels.cause }}).
          description: >-
            {{ $labels.peer }} stays behind the other nodes, so {{ $labels.job }} tolerates fewer further failures. The command
            "gearmesh doctor" shows the details.
          runbook_url: docs/operating/troubleshooting-nodes.md#a-node-cannot-catch-up

      # The window joins the relapses of a node. One short stall fires no alert.
      - alert: GearmeshNodeSick
        expr: |
          max by (job, instance, cause) (max_over_time(gearmesh_node_sick[1m]))
          * on (job, instance) group_left (node) max by (job, instance, node) (gearmesh_info)
          == 1
        for: 2m
        labels:
          severity: warning
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: Node {{ $labels.node }} of {{ $labels.job }} is sick because of its {{ $labels.cause }}.
          description: >-
            {{ $labels.node }} is much slower than the other nodes, and has sent its clients to them. The command
            "gearmesh doctor" shows the details.
          runbook_url: docs/operating/troubleshooting-nodes.md#a-node-is-sick

      # A node is not sick if it is alone, or if all disks hang.
      - alert: GearmeshDiskHangs
        expr: |
          max by (job, instance) (gearmesh_disk_pending_seconds)
          * on (job, instance) group_left (node) max by (job, instance, node) (gearmesh_info)
          > 30
        labels:
          severity: critical
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: The disk of {{ $labels.node }} in {{ $labels.job }} hangs.
          description: >-
            A disk operation of {{ $labels.node }} has been pending for {{ $value | printf "%.0f" }} s. If this applies to at
            least half of the disks, the cluster accepts no jobs.
          runbook_url: docs/operating/troubleshooting-nodes.md#a-node-is-sick

      - alert: GearmeshMemoryLow
        expr: max by (job, instance) (gearmesh_memory_used_ratio) >= 0.8
        for: 1m
        labels:
          severity: critical
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: The memory of {{ $labels.instance }} in {{ $labels.job }} is almost full.
          description: >-
            {{ $labels.instance }} rejects new functions, keys, groups and schedules, except those of small namespaces.
          runbook_url: docs/operating/troubleshooting-resources.md#memory-is-full

      - alert: GearmeshDiskLow
        expr: max by (job, instance) (gearmesh_disk_low) == 1
        for: 1m
        labels:
          severity: critical
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: The disk of {{ $labels.instance }} in {{ $labels.job }} is almost full.
          description: >-
            Less than disk-reserve-bytes is free on {{ $labels.instance }}. If this applies to at least half of the disks, the
            cluster accepts no new jobs.
          runbook_url: docs/operating/troubleshooting-resources.md#a-disk-is-full

      - alert: GearmeshSnapshotsFailing
        expr: max by (job, instance) (increase(gearmesh_snapshots_failed_total[10m])) > 0
        labels:
          severity: critical
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: Node {{ $labels.instance }} of {{ $labels.job }} has no room for a snapshot.
          description: >-
            The disk of {{ $labels.instance }} is too full for a snapshot. Without a snapshot, the log grows until the disk is
            full and the node exits.
          runbook_url: docs/operating/troubleshooting-resources.md#a-disk-is-full

      # The counter is needed because the gauge can be 0 for less than a scrape interval. The gauge keeps the alert firing.
      - alert: GearmeshReplicasDiffer
        expr: |
          max by (job) (increase(gearmesh_state_hash_disagreements_total[1h])) > 0
          or
          min by (job) (gearmesh_state_hash_agreement) == 0
        labels:
          severity: critical
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: The nodes of {{ $labels.job }} had different states.
          description: >-
            Two nodes of {{ $labels.job }} computed different states from the same log: a defect in Gearmesh or in the
            memory of a machine. Keep the folder damaged-… of the node that was in the minority.
          runbook_url: docs/operating/troubleshooting-nodes.md#replicas-differ

      - alert: GearmeshLogsConflict
        expr: max by (job) (gearmesh_peer_log_conflict) == 1
        labels:
          severity: critical
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: Nodes of {{ $labels.job }} have committed different logs.
          description: >-
            An old copy of a disk has voted in {{ $labels.job }}, and the majority may lack accepted jobs. Keep the data of
            the node that has no leader: it may be the only copy of these jobs.
          runbook_url: docs/operating/troubleshooting-nodes.md#logs-conflict

      # While limits hold back all waiting jobs, a worker would have nothing to do. Workers that lease jobs over HTTP or
      # with LeaseJobs are connected only while they wait, so running and recently started jobs count as signs of a worker.
      # In the sum "(other)", the workers of one function would hide those that another lacks, so the node judges each function.
      - alert: GearmeshJobsWithoutWorkers
        expr: |
          max by (job, namespace, function) (
            gearmesh_queue_oldest_age_seconds unless on (job, instance) job_instance:gearmesh_outdated:group
          ) > 300
          and
          max by (job, namespace, function) (
            gearmesh_queue_workers unless on (job, instance) job_instance:gearmesh_outdated:group
          ) == 0
          unless
          max by (job, namespace, function) (
            gearmesh_queue_running_jobs unless on (job, instance) job_instance:gearmesh_outdated:group
          ) > 0
          unless
          min by (job, namespace, function) (
            changes(gearmesh_jobs_started_total[5m]) unless on (job, instance) job_instance:gearmesh_outdated:group
          ) > 0
          unless
          max by (job, namespace, function) (
            sum without (reason) (gearmesh_queue_held_jobs unless on (job, instance) job_instance:gearmesh_outdated:group)
          )
          >= max by (job, namespace, function) (
            sum without (priority) (gearmesh_queue_waiting_jobs unless on (job, instance) job_instance:gearmesh_outdated:group)
          )
          or
          max by (job, namespace, function) (
            gearmesh_queue_unserved_oldest_age_seconds unless on (job, instance) job_instance:gearmesh_outdated:group
          ) > 300
        for: 5m
        labels:
          severity: warning
          exported_namespace: "{{ $labels.namespace }}"
        annotations:
          summary: Jobs of {{ $labels.function }} in {{ $labels.job }} wait, and no worker offers this function.
          description: >-
            The oldest job of function {{ $labels.function }} in namespace {{ $labels.namespace }} has waited for
            {{ $value | humanizeDuration }}, and no worker offers this function.
          runbook_url: docs/operating/troubleshooting-jobs.md#jobs-wait-and-no-worker-offers-their-function

      - alert: GearmeshWorkerSlotsStuck
        expr: |
          sum by (job) (gearmesh_node_stuck_slots) > 0
        for: 5m
        labels:
          severity: warning
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: Workers of {{ $labels.job }} have stuck slots.
          description: >-
            Number of handlers that still run after the end of their attempts: {{ $value }}. Each keeps a slot of its worker, until it
            returns or the worker is restarted.
          runbook_url: docs/operating/troubleshooting-jobs.md#worker-slots-are-stuck

      - alert: GearmeshFunctionFailing
        expr: |
          max by (job, namespace, function) (
            gearmesh_queue_failing unless on (job, instance) job_instance:gearmesh_outdated:group
          ) > 0
        for: 5m
        labels:
          severity: warning
          exported_namespace: "{{ $labels.namespace }}"
        annotations:
          summary: Function {{ $labels.function }} in {{ $labels.job }} is failing.
          description: >-
            Jobs of function {{ $labels.function }} in namespace {{ $labels.namespace }} keep failing or are replaced by their
            schedule, and none has succeeded for at least 5 minutes.
          runbook_url: docs/operating/troubleshooting-jobs.md#a-function-is-failing

      - alert: GearmeshJobsFailed
        expr: |
          max by (job, namespace, function) (
            gearmesh_queue_unacknowledged_jobs unless on (job, instance) job_instance:gearmesh_outdated:group
          ) > 0
        for: 5m
        labels:
          severity: warning
          exported_namespace: "{{ $labels.namespace }}"
        annotations:
          summary: Jobs of {{ $labels.function }} in {{ $labels.job }} have failed and need attention.
          description: >-
            Number of failed jobs of function {{ $labels.function }} in namespace {{ $labels.namespace }} that have not been
            retried, deleted or acknowledged: {{ $value }}.
          runbook_url: docs/operating/troubleshooting-jobs.md#jobs-have-failed

      - alert: GearmeshFailedJobsEvicted
        expr: |
          job_cause:gearmesh_failed_evicted:max - max_over_time(job_cause:gearmesh_failed_evicted:max[1h] offset 10m) > 0
        labels:
          severity: warning
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: Cluster {{ $labels.job }} deletes failed jobs before the end of their retention.
          description: >-
            Number of failed jobs that {{ $labels.cause }} has evicted in the last 10 minutes: {{ $value }}. They can no longer
            be retried.
          runbook_url: docs/operating/troubleshooting-jobs.md#jobs-are-evicted

      # A clock is wrong if more than half of the other nodes differ from it.
      - alert: GearmeshClockWrong
        expr: |
          max by (job, peer) (abs(gearmesh_peer_clock_offset_seconds))
          and
          avg by (job, peer) (abs(gearmesh_peer_clock_offset_seconds) > bool 1) > 0.5
        for: 5m
        labels:
          severity: warning
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: The clock of {{ $labels.peer }} in {{ $labels.job }} is wrong.
          description: >-
            The clock of {{ $labels.peer }} differs from those of most other nodes, by up to
            {{ $value | humanizeDuration }}.
          runbook_url: docs/operating/troubleshooting-nodes.md#a-clock-is-wrong

      - alert: GearmeshSchedulesSkipped
        expr: |
          job:gearmesh_schedules_skipped:max - max_over_time(job:gearmesh_schedules_skipped:max[1h] offset 10m) > 0
        labels:
          severity: warning
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: Schedules of {{ $labels.job }} did not submit their jobs.
          description: >-
            A limit prevented {{ $value }} jobs of schedules in the last 10 minutes. They are not submitted again.
          runbook_url: docs/operating/troubleshooting-jobs.md#a-schedule-skipped-its-job

      # From 90% of the two limits on groups, the cluster deletes ended groups early. A busy cluster therefore stays at that value.
      - alert: GearmeshLimitNear
        expr: |
          max by (job, limit) (
            gearmesh_limit_used{limit=~"limits[.].+|blob-uploads-max"} / on (job, instance, limit) (gearmesh_limit > 0)
          ) > 0.8
          unless
          max by (job, limit) (
            gearmesh_limit_used{limit=~"limits[.](groups|kept-jobs)-max"} / on (job, instance, limit) (gearmesh_limit > 0)
          ) <= 0.92
        for: 5m
        labels:
          severity: warning
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: Cluster {{ $labels.job }} is near the limit {{ $labels.limit }}.
          description: >-
            {{ $value | humanizePercentage }} of {{ $labels.limit }} is in use. At 100% the cluster rejects requests with
            LIMIT_REACHED.
          runbook_url: docs/operating/troubleshooting-resources.md#a-limit-is-almost-reached

      # The quota on running jobs rejects nothing, and a busy namespace stays at it.
      - alert: GearmeshQuotaNear
        expr: |
          max by (job, namespace, kind) (
            gearmesh_namespace_used{kind!="running"} / gearmesh_namespace_quota
          ) > 0.8
        for: 5m
        labels:
          severity: warning
          exported_namespace: "{{ $labels.namespace }}"
        annotations:
          summary: Namespace {{ $labels.namespace }} of {{ $labels.job }} is near its quota on {{ $labels.kind }}.
          description: >-
            {{ $value | humanizePercentage }} of the quota is in use. At 100% the cluster rejects requests of this namespace
            with LIMIT_REACHED.
          runbook_url: docs/operating/quotas.md#a-quota-is-almost-reached

      - alert: GearmeshBlobsMissing
        expr: max by (job, instance) (gearmesh_blobs_missing) > 0
        for: 15m
        labels:
          severity: warning
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: Payloads or results are missing on node {{ $labels.instance }} of {{ $labels.job }}.
          description: >-
            {{ $labels.instance }} cannot fetch {{ $value }} payloads or results that jobs refer to.
          runbook_url: docs/operating/troubleshooting-jobs.md#payloads-or-results-outside-the-log-are-missing

      # The window joins the relapses of a node. The delay of the event loop also shows a starved process.
      - alert: GearmeshNodeOverloaded
        expr: |
          max by (job, instance) (max_over_time(gearmesh_node_overloaded[1m])) == 1
          or max by (job, instance) (gearmesh_event_loop_delay_seconds{quantile="0.99"}) > 0.1
        for: 10m
        labels:
          severity: warning
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: Node {{ $labels.instance }} of {{ $labels.job }} has more work than CPU time.
          description: >-
            Submissions wait in {{ $labels.instance }}. If the CPU limit of its container throttles it, raise or remove that
            limit. Otherwise provide more CPU time, or lower the load. The command "gearmesh doctor" names the cause.
          runbook_url: docs/operating/troubleshooting-resources.md#a-node-is-overloaded

      - alert: GearmeshConnectionsRefused
        expr: max by (job, instance, listener) (increase(gearmesh_connections_refused_total[10m])) > 0
        labels:
          severity: warning
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: Node {{ $labels.instance }} of {{ $labels.job }} refuses connections.
          description: >-
            The {{ $labels.listener }} port of {{ $labels.instance }} has refused connections in the last 10 minutes, because it
            was full. The command "gearmesh doctor" shows the limit and the remedy.
          runbook_url: docs/operating/troubleshooting-resources.md#a-node-refuses-connections

      # Fires in the last 14 days, but only in the last fifth of the time between first use and expiry. A short-lived certificate
      # that is renewed after two thirds of its validity therefore causes no alert.
      - alert: GearmeshCertificateExpiring
        expr: |
          job_instance_setting:gearmesh_certificate_expiry:max - time()
          < clamp_max((time() - job_instance_setting:gearmesh_certificate_first_seen:time) / 4, 14 * 86400)
        for: 5m
        labels:
          severity: warning
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: A certificate of {{ $labels.instance }} in {{ $labels.job }} expires soon or has expired.
          description: >-
            Remaining validity of the file in {{ $labels.setting }}: {{ $value | humanizeDuration }}. New connections fail
            after the expiry.
          runbook_url: docs/operating/troubleshooting-access.md#a-certificate-expires

      - alert: GearmeshTokenExpiring
        expr: |
          max by (job, token) (gearmesh_access_token_expiry_timestamp_seconds) - time()
          < clamp_max(max by (job, token) (gearmesh_access_token_lifetime_seconds) / 5, 14 * 86400)
        for: 5m
        labels:
          severity: warning
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: The API token {{ $labels.token }} of {{ $labels.job }} expires soon or has expired.
          description: >-
            Remaining validity of the token {{ $labels.token }}: {{ $value | humanizeDuration }}. Its calls fail after the
            expiry.
          runbook_url: docs/operating/troubleshooting-access.md#an-api-token-expires

      - alert: GearmeshAccessNotEnforced
        expr: count by (job) (gearmesh_access_mode{mode="count"} == 1)
        for: 1d
        labels:
          severity: warning
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: Cluster {{ $labels.job }} has executed calls without enforcing access control for a day.
          description: >-
            The move to TLS and access control is incomplete. Number of nodes that only count unauthorised calls: {{ $value }}.
          runbook_url: docs/operating/troubleshooting-access.md#access-control-is-not-enforced

      # A node that has never erased reports the time 0. Its first erasure has the time of "for".
      - alert: GearmeshErasureOverdue
        expr: |
          time() - max by (job, instance) (gearmesh_erased_timestamp_seconds)
            > max by (job, instance) (gearmesh_erasure_deadline_seconds)
        for: 20m
        labels:
          severity: warning
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: Node {{ $labels.instance }} in {{ $labels.job }} has missed the deadline for erasures.
          description: >-
            Its disk may have jobs that were deleted longer ago than jobs.erasure-deadline-ms allows.
          runbook_url: docs/operating/troubleshooting-access.md#an-erasure-is-overdue

      # A daily backup has two hours to complete. A cluster that never had a backup reports the time 0.
      - alert: GearmeshBackupOld
        expr: time() - (max by (job) (gearmesh_last_backup_timestamp_seconds) > 0) > 26 * 3600
        for: 5m
        labels:
          severity: warning
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: Cluster {{ $labels.job }} has had no backup for more than a day.
          description: >-
            Age of the newest backup: {{ $value | humanizeDuration }}. A loss of all disks would lose the changes of this time.
          runbook_url: docs/operating/troubleshooting-access.md#the-last-backup-is-old

      # A backup that never worked leaves no trace in the nodes. The Helm chart or a rule of your own therefore records
      # job_kind:gearmesh_backup_configured: see docs/operating/backups.md#alerts. A restore and a lost store reset the time to 0.
      - alert: GearmeshBackupMissing
        expr: |
          max by (job) (gearmesh_last_backup_timestamp_seconds) == 0
          and on (job) (job_kind:gearmesh_backup_configured or max_over_time(gearmesh_last_backup_timestamp_seconds[7d]) > 0)
        for: 26h
        labels:
          severity: warning
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: Cluster {{ $labels.job }} should have backups, but none is recorded.
          description: >-
            The backups have never worked, or not since a restore or the loss of their store. A loss of all disks would lose all jobs.
          runbook_url: docs/operating/troubleshooting-access.md#the-last-backup-is-old

      # "backup follow" records its time each minute. Unless it is declared as configured, the alert ends after 7 days.
      - alert: GearmeshLogBackupStopped
        expr: |
          time() - max by (job) (gearmesh_last_log_backup_timestamp_seconds) > 600
          and on (job) (
            job_kind:gearmesh_backup_configured{kind="log"}
            or time() - (max_over_time(gearmesh_last_log_backup_timestamp_seconds[7d]) > 0) < 7 * 86400
          )
        for: 10m
        labels:
          severity: warning
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: The log of cluster {{ $labels.job }} is not being backed up.
          description: >-
            "gearmesh backup follow" has stopped or fails. A loss of all disks would lose the changes since the last base.
          runbook_url: docs/operating/troubleshooting-access.md#the-last-backup-is-old

      # Every cluster has these metrics. Without one of them, an alert above could never fire.
      - alert: GearmeshMetricsMissing
        expr: |
          job:gearmesh_nodes_up:sum > 0
          unless on (job) (
            group by (job) (gearmesh_phase)
            and group by (job) (gearmesh_info)
            and group by (job) (gearmesh_raft_leader_known)
            and group by (job) (gearmesh_disk_low)
            and group by (job) (gearmesh_snapshots_failed_total)
            and group by (job) (gearmesh_state_hash_agreement)
            and group by (job) (gearmesh_schedule_firings_total)
            and group by (job) (gearmesh_limit)
            and group by (job) (gearmesh_limit_used)
            and group by (job) (gearmesh_blobs_missing)
            and group by (job) (gearmesh_event_loop_delay_seconds)
            and group by (job) (gearmesh_access_mode)
            and group by (job) (gearmesh_connections_refused_total)
            and group by (job) (gearmesh_disk_pending_seconds)
            and group by (job) (gearmesh_erased_timestamp_seconds)
            and group by (job) (gearmesh_jobs_evicted_total)
            and group by (job) (gearmesh_last_backup_timestamp_seconds)
            and group by (job) (gearmesh_last_log_backup_timestamp_seconds)
            and group by (job) (gearmesh_losses_tolerated)
            and group by (job) (gearmesh_memory_used_ratio)
            and group by (job) (gearmesh_node_overloaded)
            and group by (job) (gearmesh_node_sick)
            and group by (job) (gearmesh_node_stuck_slots)
            and group by (job) (gearmesh_state_hash_disagreements_total)
            and group by (job) (gearmesh_voters)
          )
          or on ()
          label_replace(absent(up{job=~"gearmesh(/.+)?"}), "job", "gearmesh", "", "")
        for: 10m
        labels:
          severity: warning
          namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'
        annotations:
          summary: Prometheus lacks metrics of {{ $labels.job }}.
          description: >-
            Prometheus has no target in a scrape job "gearmesh", or the nodes do not serve all metrics that the alerts need.
          runbook_url: docs/operating/troubleshooting-access.md#metrics-are-missing
