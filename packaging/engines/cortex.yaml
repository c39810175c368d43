# One process of a Cortex of three or more. Three processes hold each sample, so any one may fail.
# All use this file, with -config.expand-env. docs/tasks/distributed-engine.md lists the variables.
# Cortex authenticates nobody, so keep its ports in a private network.
target: distributor,ingester,querier,store-gateway,compactor

# Each cluster is a tenant. A query for several tenants gets the label __tenant_id__.
auth_enabled: true
tenant_federation:
  enabled: true

server:
  http_listen_address: ${CORTEX_IP}
  http_listen_port: ${CORTEX_HTTP_PORT:9009}
  grpc_listen_address: ${CORTEX_IP}
  grpc_listen_port: ${CORTEX_GRPC_PORT:9095}
  log_level: warn

memberlist:
  node_name: ${CORTEX_NAME}
  bind_addr: ["${CORTEX_IP}"]
  bind_port: ${CORTEX_GOSSIP_PORT:7946}
  advertise_addr: ${CORTEX_IP}
  advertise_port: ${CORTEX_GOSSIP_PORT:7946}
  join_members: [${CORTEX_MEMBERS}]
  # The processes may start in any order, and find each other again after a partition.
  abort_if_cluster_join_fails: false
  rejoin_interval: 1m

distributor:
  # Most series of a fleet have one of a few names, which would not spread over the ingesters.
  shard_by_all_labels: true
  # The series of a process that restarts do not move to another. See unregister_on_shutdown.
  extend_writes: false
  # While a process is down, a write needs both others, even if one is slow.
  remote_timeout: 5s

ingester:
  lifecycler:
    id: ${CORTEX_NAME}
    address: ${CORTEX_IP}
    tokens_file_path: ${CORTEX_DATA}/ingester.tokens
    unregister_on_shutdown: false
    # A process must become ready also while another is down.
    readiness_check_ring_health: false
    min_ready_duration: 0s
    final_sleep: 0s
    ring:
      kvstore: {store: memberlist}
      replication_factor: 3

querier:
  active_query_tracker_dir: ${CORTEX_DATA}/queries

store_gateway:
  sharding_enabled: true
  sharding_ring:
    kvstore: {store: memberlist}
    replication_factor: 3
    instance_id: ${CORTEX_NAME}
    instance_addr: ${CORTEX_IP}
    tokens_file_path: ${CORTEX_DATA}/store-gateway.tokens
    wait_stability_min_duration: 0s

compactor:
  data_dir: ${CORTEX_DATA}/compactor
  sharding_enabled: true
  sharding_ring:
    kvstore: {store: memberlist}
    instance_id: ${CORTEX_NAME}
    instance_addr: ${CORTEX_IP}
    wait_stability_min_duration: 0s

# These hold for each tenant. docs/reference/sizing.md says what a fleet needs.
limits:
  enable_native_histograms: true
  # Nodes deliver what they have spooled for up to six hours.
  out_of_order_time_window: 6h
  max_exemplars: 100000
  ingestion_rate: 500000
  ingestion_burst_size: 1000000
  max_series_per_user: 5000000
  max_series_per_metric: 0 # no limit
  compactor_blocks_retention_period: 400d

blocks_storage:
  # All processes share one bucket: a folder that each of them mounts, or a bucket of S3.
  backend: ${CORTEX_STORAGE:filesystem}
  filesystem:
    dir: ${CORTEX_BUCKET}
  s3:
    endpoint: "${CORTEX_S3_ENDPOINT}"
    bucket_name: ${CORTEX_BUCKET}
  tsdb:
    dir: ${CORTEX_DATA}/tsdb
  bucket_store:
    sync_dir: ${CORTEX_DATA}/sync
