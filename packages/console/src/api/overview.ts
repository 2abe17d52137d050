/** The response of `GET /v1/cluster/overview`, as far as the console uses it. */

export interface Overview {
  readonly node_id: string;
  readonly time_ms: number;
  readonly problems: readonly string[];
  readonly moves: readonly string[];
  readonly progress?: {
    readonly replicas_in_place: number;
    readonly replicas_wanted: number;
    readonly slots_moved: number;
    readonly slots_to_move: number;
  };
  readonly bytes_max: number;
  readonly suggested_key_groups?: string;
  /** The user may not read all keys, so `entries`, `keys_examined` and the total `bytes` are 0. */
  readonly key_counts_hidden?: boolean;
  readonly nodes: readonly NodeOverview[];
  readonly shards: readonly ShardOverview[];
  readonly history: readonly Point[];
  readonly samples?: Samples;
}

export interface NodeOverview {
  readonly node_id: string;
  readonly client_address: string;
  readonly zone: string;
  readonly cordoned: boolean;
  readonly leaving: boolean;
  readonly reachable: boolean;
  readonly ready: boolean;
  readonly voter: boolean;
  readonly leads: readonly number[];
  readonly lag_entries: number;
  readonly bytes: number;
  readonly resident_bytes: number;
  readonly ops_per_second: number;
  readonly version: string;
  readonly uptime_ms: number;
  readonly resources?: {
    readonly sync_us?: number;
    readonly disk_free_bytes?: number;
    readonly certificate_expiry_ms?: number;
    readonly notices: readonly string[];
  };
}

export interface ShardOverview {
  readonly group: number;
  readonly slots: number;
  readonly leader: string;
  readonly term: number;
  readonly entries: number;
  readonly bytes: number;
  readonly replicas: readonly {
    readonly node_id: string;
    readonly voter: boolean;
    readonly leaving: boolean;
    readonly lag_entries?: number;
  }[];
}

export interface Point {
  readonly reads: number;
  readonly writes: number;
  readonly hits: number;
  readonly misses: number;
  readonly evictions: number;
  readonly latency_p50_us: number;
  readonly latency_p99_us: number;
  readonly bytes: number;
}

export interface KeyName {
  readonly name: string;
  readonly escaped: boolean;
  readonly database: number;
}

export interface Samples {
  readonly hot_keys: readonly {
    readonly key: KeyName;
    readonly reads_per_minute: number;
    readonly writes_per_minute: number;
  }[];
  readonly largest_keys: readonly {
    readonly key: KeyName;
    readonly type: string;
    readonly bytes: number;
  }[];
  readonly slow_requests: readonly {
    readonly time_ms: number;
    readonly duration_us: number;
    readonly commands: readonly string[];
    readonly ops: number;
    readonly key?: KeyName;
  }[];
  readonly pauses: readonly {
    readonly node_id: string;
    readonly time_ms: number;
    readonly duration_us: number;
    readonly reason: string;
    readonly command: string;
    readonly failed: boolean;
  }[];
  readonly long_commands?: readonly {
    readonly time_ms: number;
    readonly duration_us: number;
    readonly command: string;
    readonly principal: string;
    readonly address: string;
    readonly client_name: string;
  }[];
  readonly keys_examined: number;
  readonly clients: readonly ClientUse[];
  readonly prefixes: readonly PrefixUse[];
}

export interface ClientUse {
  readonly protocol: string;
  readonly principal: string;
  readonly name: string;
  readonly address: string;
  readonly uses_old_secret: boolean;
  readonly connections: number;
  readonly ops_per_minute: number;
  readonly received_bytes_per_second: number;
  readonly sent_bytes_per_second: number;
  readonly idle_seconds: number;
}

export interface PrefixUse {
  readonly pattern: string;
  readonly database: number;
  readonly keys: number;
  readonly bytes: number;
  readonly keys_without_ttl: number;
  readonly ops_per_minute: number;
  readonly hits: number;
  readonly misses: number;
}

export function noticesOf(overview: Overview | undefined): string[] {
  return overview?.nodes.flatMap(({ resources }) => resources?.notices ?? []) ?? [];
}

/** Undefined unless the user may count all keys. */
export function keyCountOf({ key_counts_hidden: isHidden, shards }: Overview): number | undefined {
  return isHidden ? undefined : shards.reduce((count, { entries }) => count + entries, 0);
}
