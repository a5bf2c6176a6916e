import type { VNode } from 'preact';
import type { ClusterDetail, NodeRow, Problem } from '../../server/dashboard-backend/view-types.js';
import { capitalized, counted, roughSize } from '../../shared/base/text/phrases.js';
import { ActionButtons } from '../actions/buttons.js';
import { nodeActions } from '../actions/catalog.js';
import { connection } from '../connection.js';
import { NONE, number } from '../format.js';
import { CommandLine } from '../parts/copy.js';
import { Card, Count, Facts, Heading, Meter, State, Time, Verdict } from '../parts/layout.js';
import { UnavailablePage } from '../parts/lists.js';
import { Problems, StateUnknown } from '../parts/problems.js';
import { type Column, Table } from '../parts/table.js';
import { useView } from '../view.js';

const ACCESS_MODES: Readonly<Record<ClusterDetail['accessMode'], string>> = {
  enforce: 'Enforced',
  count: 'Not enforced: unauthorised calls are only counted',
  off: 'Off: every caller may do everything',
};

const NODE_COLUMNS: readonly Column<NodeRow>[] = [
  {
    title: 'Node',
    cell: (node) => (
      <>
        {node.name}
        <small class="below">{node.grpc}</small>
      </>
    ),
  },
  {
    title: 'Role',
    width: 6,
    cell: ({ role }) => (role === 'leader' ? <strong>Leader</strong> : capitalized(role)),
  },
  { title: 'Condition', width: 8, cell: conditionOf },
  { title: 'Version', width: 6, cell: ({ version }) => version || NONE },
  {
    title: 'Lag, entries',
    kind: 'number',
    width: 6,
    cell: ({ lag }) => (lag === null ? NONE : <Count of={lag} />),
  },
  {
    title: 'Log',
    kind: 'number',
    width: 6,
    cell: ({ lag, logBytes }) => (lag === null ? NONE : roughSize(logBytes)),
  },
  {
    title: 'Free disk',
    kind: 'number',
    width: 6,
    cell: ({ diskFreeBytes: free, diskLow }) => (
      <>
        {free === null ? NONE : roughSize(free)} {diskLow && <State tone="bad">Low</State>}
      </>
    ),
  },
  {
    title: 'Restart now',
    kind: 'wide',
    cell: restartOf,
  },
  {
    title: 'Actions',
    kind: 'buttons',
    width: 8.5,
    cell: (node) => <ActionButtons actions={nodeActions(node)} />,
  },
];

function restartOf({ restart }: NodeRow): VNode {
  if (connection.link.value.phase !== 'live') return <State tone="muted">Unknown</State>;
  if (restart.ok) return <State tone="good">Safe</State>;
  return (
    <>
      <State tone="warn">Not safe</State>
      <small class="below">{restart.reason}</small>
    </>
  );
}

function conditionOf({ condition, conditionText }: NodeRow): VNode {
  if (condition === 'unreachable') return <State tone="bad">Offline</State>;
  if (condition === 'empty') return <State tone="bad">Empty disk</State>;
  return <State tone={conditionText === 'serving' ? 'good' : 'warn'}>{capitalized(conditionText)}</State>;
}

export function ClusterPage({ problems, isLive }: { problems: readonly Problem[]; isLive: boolean }): VNode {
  const view = useView({ view: 'cluster' });
  const cluster = view.data;
  if (cluster === undefined) return <UnavailablePage title="Cluster" view={view} />;
  const { nodes, canLose, featureLevel } = cluster;
  return (
    <>
      <Heading title="Cluster" />
      <Card>
        {!isLive && <StateUnknown />}
        <Problems of={problems.filter(({ target }) => target === null)} />
        {isLive && canLose > 0 ? (
          <Verdict tone="good">
            The cluster can lose {counted(canLose, 'node')} and still accept jobs.
          </Verdict>
        ) : (
          isLive &&
          cluster.leader !== '' && (
            <Verdict tone="warn">
              {nodes.length === 1
                ? 'A single node accepts no jobs while it restarts. Three nodes can lose one.'
                : 'The cluster cannot lose a node now. Do not restart one that is serving.'}
            </Verdict>
          )
        )}
      </Card>
      <Card title="Nodes">
        <Table label="Nodes" noun="node" columns={NODE_COLUMNS} rows={nodes} keyOf={(node) => node.name} />
        {nodes
          .filter(({ condition }) => condition === 'empty')
          .map(({ name }) => (
            <div key={name} class="table-foot">
              <CommandLine
                label={`Add ${name} to the cluster again`}
                of={{ name: 'cluster replace', args: [name] }}
              />
            </div>
          ))}
      </Card>
      <div class="pair">
        <Limits of={cluster.limits} />
        <Card title="Details">
          <Facts
            of={[
              ['Name', cluster.name],
              ['ID', <code key="id">{cluster.id}</code>],
              ['Raft term', number(cluster.term)],
              [
                'Feature level',
                `${featureLevel.level}${featureLevel.waitsFor.length > 0 ? ` (the next one waits for ${featureLevel.waitsFor.join(', ')})` : ''}`,
              ],
              ['Access control', ACCESS_MODES[cluster.accessMode]],
              ...nodes.map(
                ({ name, certificateExpiresAt: at }) =>
                  [
                    `Certificate of ${name}`,
                    at > 0 && (
                      <>
                        Valid until <Time at={at} precision="minute" />
                      </>
                    ),
                  ] as const,
              ),
            ]}
          />
          <div class="card-body stack">
            <CommandLine label="Show all settings" of={{ name: 'cluster settings get' }} />
            <CommandLine
              label="Check a node before a restart"
              of={{ name: 'cluster can-restart', args: [nodes[0]?.name ?? 'n1'] }}
            />
          </div>
        </Card>
      </div>
      {cluster.access !== null && <Access of={cluster.access} />}
    </>
  );
}

function Limits({ of }: { of: ClusterDetail['limits'] }): VNode {
  const amount = (name: string, value: number): string =>
    name.includes('bytes') ? roughSize(value) : number(value);
  return (
    <Card title="Limits">
      <Table
        label="Limits"
        noun="limit"
        rows={of.filter(({ used }) => used !== null)}
        keyOf={({ name }) => name}
        columns={[
          { title: 'Setting', cell: ({ name }) => <code>{name}</code> },
          {
            title: 'Used',
            kind: 'number',
            width: 11,
            cell: ({ name, used, value }) => (
              <>
                {amount(name, used!)}
                <Meter share={value && used! / value} />
              </>
            ),
          },
          { title: 'Limit', kind: 'number', width: 8, cell: ({ name, value }) => amount(name, value) },
        ]}
      />
    </Card>
  );
}

function Access({ of: { tokens, audit } }: { of: NonNullable<ClusterDetail['access']> }): VNode {
  return (
    <>
      <Card
        title="API tokens"
        tools={
          <small>
            {tokens.total > tokens.rows.length && `${tokens.rows.length} of `}
            {counted(tokens.total, 'token')}
          </small>
        }
      >
        {tokens.total > 0 && (
          <Table
            label="API tokens"
            noun="token"
            rows={tokens.rows}
            keyOf={({ name }) => name}
            columns={[
              { title: 'Name', width: 14, cell: ({ name }) => name },
              { title: 'Grants', kind: 'wide', cell: ({ grants }) => grants.join('; ') || NONE },
              {
                title: 'Hour of last use',
                width: 12,
                cell: ({ lastUsedAt }) => <Time at={lastUsedAt} precision="minute" />,
              },
              {
                title: 'Expires',
                width: 12,
                cell: ({ expiresAt }) => <Time at={expiresAt} precision="minute" />,
              },
            ]}
          />
        )}
        <div class="table-foot">
          <CommandLine
            label="Create a token that may only read"
            of={{
              name: 'access token create',
              args: ['dashboard'],
              flags: { role: 'viewer', namespace: '*' },
            }}
          />
        </div>
      </Card>
      {audit.length > 0 && (
        <Card title="Latest audit records">
          <Table
            label="Audit records"
            noun="record"
            rows={audit}
            keyOf={(record) => JSON.stringify(record)}
            columns={[
              { title: 'Time', width: 14, cell: ({ at }) => <Time at={at} /> },
              { title: 'Action', width: 13, cell: ({ action }) => action },
              { title: 'Caller', width: 12, cell: ({ principal }) => principal },
              { title: 'Outcome', width: 9, cell: ({ outcome }) => outcome },
              { title: 'Target', kind: 'wide', cell: ({ target }) => target },
            ]}
          />
        </Card>
      )}
    </>
  );
}
