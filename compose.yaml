# A cluster to look at: one manager, three gateways behind HAProxy, four
# backends, traffic and Grafana.
#
#   docker compose up --build
#
# The page is at http://127.0.0.1:9897. This prints a link that logs you in:
#
#   docker compose exec manager binnacle login --token-file /tokens/admin.token
#
# The service is at http://127.0.0.1:8080/home, Grafana at
# http://127.0.0.1:3000 with the dashboard "Overview". compose.victoria.yaml adds
# VictoriaMetrics and VictoriaTraces.
name: binnacle

# The service "credentials" generates three secrets, which the manager takes as declared
# credentials. Each component gets the one that it needs: gateways join.token, Grafana and
# the traffic reader.token. admin.token stays with the manager.
x-binnacle: &binnacle
  image: binnacle:0.11.0
  pull_policy: never # "credentials" builds it; several builds of one tag would clash
  restart: unless-stopped

x-gateway: &gateway
  <<: *binnacle
  command: [binnacle-gateway, run, -c, /etc/krakend/krakend.json]
  stop_grace_period: 30s # it finishes what it has begun
  depends_on:
    manager: {condition: service_healthy}
    backends: {condition: service_started}

services:
  credentials:
    <<: *binnacle
    build: .
    pull_policy: build
    restart: "no"
    command: [binnacle, token, generate, /tokens/admin.token, /shared/join/join.token, /shared/reader/reader.token]
    volumes:
      - tokens:/tokens
      - join-token:/shared/join
      - reader-token:/shared/reader

  manager:
    <<: *binnacle
    hostname: manager
    command:
      - binnacle-manager
      - run
      - --data-dir=/data
      - --credentials-dir=/tokens,/shared/join,/shared/reader
      - --http-addr=:9897
      - --node-addr=:9899
      - --gossip-addr=:9898
      - --alert-page-url=http://127.0.0.1:9897 # also for the links of dashboards
      - --grafana-url=http://127.0.0.1:3000
      - --otlp-grpc-addr=:4317
      - --otlp-http-addr=:4318
      - --dns-addr=:53535
      - --gateway-binary=/usr/local/bin/binnacle-gateway
    ports:
      - "127.0.0.1:9897:9897"
      - "127.0.0.1:4317:4317"
      - "127.0.0.1:4318:4318"
    volumes:
      - manager-data:/data
      - tokens:/tokens:ro
      - join-token:/shared/join:ro
      - reader-token:/shared/reader:ro
    depends_on:
      credentials: {condition: service_completed_successfully}
    healthcheck:
      test: [CMD, binnacle, --manager=http://127.0.0.1:9897, status]
      interval: 5s
      timeout: 3s
      retries: 12

  # Each gateway keeps its identity in a volume, so it is the same node after "down" and "up".
  gw-1:
    <<: *gateway
    hostname: gw-1
    ports: ["127.0.0.1:8081:8080"]
    volumes:
      - gw-1-data:/data
      - ./compose/krakend.json:/etc/krakend/krakend.json:ro
      - join-token:/tokens:ro
  gw-2:
    <<: *gateway
    hostname: gw-2
    ports: ["127.0.0.1:8082:8080"]
    volumes:
      - gw-2-data:/data
      - ./compose/krakend.json:/etc/krakend/krakend.json:ro
      - join-token:/tokens:ro
  gw-3:
    <<: *gateway
    hostname: gw-3
    ports: ["127.0.0.1:8083:8080"]
    volumes:
      - gw-3-data:/data
      - ./compose/krakend.json:/etc/krakend/krakend.json:ro
      - join-token:/tokens:ro

  backends:
    <<: *binnacle
    command: [binnacle, demo, backends, --addr=:8061]
    depends_on:
      credentials: {condition: service_completed_successfully} # for the image

  traffic:
    <<: *binnacle
    command: [binnacle, demo, traffic, --manager=http://manager:9897, --token-file=/tokens/reader.token]
    volumes:
      - reader-token:/tokens:ro
    depends_on:
      manager: {condition: service_healthy}

  # Finds the gateways by the manager's DNS, so that more of them need no change
  # here.
  haproxy:
    image: haproxy:3.2.4
    restart: unless-stopped
    ports: ["127.0.0.1:8080:8080"]
    volumes:
      - ./compose/haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro
    depends_on:
      manager: {condition: service_healthy}

  grafana:
    image: grafana/grafana:12.4.12
    restart: unless-stopped
    # The user that may read reader.token; Grafana's image works with any.
    user: "65532:0"
    environment:
      BINNACLE_URL: http://manager:9897
      BINNACLE_PAGE: http://127.0.0.1:9897
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /var/lib/grafana/dashboards/binnacle/overview.json
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_ANONYMOUS_ORG_ROLE: Viewer
    ports: ["127.0.0.1:3000:3000"]
    volumes:
      # One by one, so that the folder stays open for the data sources of others.
      - ./grafana/provisioning/dashboards/binnacle.yaml:/etc/grafana/provisioning/dashboards/binnacle.yaml:ro
      - ./compose/datasources.yaml:/etc/grafana/provisioning/datasources/binnacle.yaml:ro
      - ./grafana/dashboards:/var/lib/grafana/dashboards/binnacle:ro
      - reader-token:/tokens:ro
      - grafana-data:/var/lib/grafana
    depends_on:
      manager: {condition: service_healthy}

volumes:
  manager-data:
  gw-1-data:
  gw-2-data:
  gw-3-data:
  tokens:
  join-token:
  reader-token:
  grafana-data:
