// Parts of PromQL that several panels use. panels.mjs adds the selector of the cluster to each metric.

const BY_FUNCTION = 'max by (namespace, function)';

/** The nodes whose state is current. */
export const SERVING =
  'gearmesh_phase{phase="ready"} * on (instance) gearmesh_raft_leader_known == 1 unless on (instance) gearmesh_node_sick == 1';

/** The state of each member as a number, in ascending order of severity. The table "Nodes" gives them names. */
export const NODE_STATE = `max by (node) (${[
  '5 * gearmesh_info and on (instance) gearmesh_node_sick == 1',
  '6 * gearmesh_info and on (instance) gearmesh_raft_leader_known == 0',
  '4 * gearmesh_info and on (instance) gearmesh_disk_pending_seconds >= 5',
  '3 * gearmesh_info and on (instance) gearmesh_disk_low == 1',
  '2 * gearmesh_info unless on (instance) gearmesh_phase{phase="ready"} == 1',
  '1 * gearmesh_info and on (instance) gearmesh_raft_role{role="leader"} == 0',
  '0 * gearmesh_info',
].join(
  ' or ',
)}) or 7 * group by (node) (label_replace(gearmesh_peer_connected, "node", "$1", "peer", "(.+)") or (last_over_time(gearmesh_info[$__range]) unless on () gearmesh_info))`;

/** Ends a query that shows 0 instead of nothing while a node serves. */
export const OR_ZERO = `or 0 * max(${SERVING})`;

/** A metric of the functions that the user has chosen. */
export const chosen = (metric) => `${metric}{namespace=~"$namespace", function=~"$function"}`;

/** A gauge of the replicated state, without the nodes that may have an old value. */
export const current = (gauge) => `${gauge} and on (instance) (${SERVING})`;

/** The current value of a gauge for each chosen function. */
export const ofFunctions = (gauge) => `${BY_FUNCTION} (${current(chosen(gauge))})`;

/** The highest value of a gauge within a step, on the nodes that served throughout. Otherwise its current value. */
export const peak = (gauge) =>
  `(max_over_time(${gauge}[$__rate_interval]) unless on (instance) (min_over_time(gearmesh_raft_leader_known[$__rate_interval]) == 0 or min_over_time(gearmesh_phase{phase="ready"}[$__rate_interval]) == 0 or max_over_time(gearmesh_node_sick[$__rate_interval]) == 1)) or (${current(gauge)})`;

/** The growth of a replicated counter. `increase` would count the history again when a node restarts and replays its log. */
export const growth = (counter, max = BY_FUNCTION, span = '$__interval') =>
  `clamp_min(${max} (${counter}) - (${max} (${counter} offset ${span}) or 0 * ${max} (${counter})), 0) and on () gearmesh_phase{phase="ready"} offset ${span} == 1`;

export const lastMinute = (counter) => growth(counter, BY_FUNCTION, '1m');

export const perSecond = (counter, max = BY_FUNCTION) =>
  `(${growth(counter, max)}) / ($__interval_ms / 1000)`;

/** The growth of a replicated counter of the chosen functions within the time range of the dashboard. */
export const inRange = (counter) =>
  `sum(${ofFunctions(counter)} - min_over_time(((${BY_FUNCTION} (${chosen(counter)}) or 0 * ${BY_FUNCTION} (${chosen(counter)} @ end())) and on () gearmesh_phase{phase="ready"} == 1)[$__range:$__interval]))`;

export const quantile = (share, buckets, labels = 'le') =>
  `histogram_quantile(${share}, sum by (${labels}) (rate(${buckets}[$__rate_interval])))`;

/** The 95th percentile of the 20 chosen functions for which it is highest. */
export const slowest = (buckets) =>
  `topk(20, histogram_quantile(0.95, sum by (namespace, function, le) (increase(${chosen(buckets)}[$__rate_interval]) and ${chosen(buckets)} offset $__rate_interval or ${chosen(buckets)})) >= 0)`;

/** A value by the name of its node instead of its address. */
export const byNode = (value) =>
  `max by (node) (${value} * on (instance) group_left (node) max by (instance, node) (gearmesh_info))`;
