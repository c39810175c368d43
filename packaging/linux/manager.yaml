# Settings of binnacle-manager. Each key is a flag of `binnacle-manager run`;
# `man binnacle-manager-run` lists them all. After a change, run
#   systemctl restart binnacle-manager

# The cluster key, the control state, telemetry, and the first tokens (in tokens/).
# The service can write only here. Other folders need ReadWritePaths= in the unit.
data-dir: /var/lib/binnacle-manager

# Callers need a token even on this machine. This prints a login link:
#   binnacle login --token-file /var/lib/binnacle-manager/tokens/admin.token
anonymous-role: nobody

# The page and the API listen on 127.0.0.1:9897. Use TLS on any other address:
# either "auto", or your own certificate with tls-cert and tls-key.
#http-addr: ":9897"
#tls: auto

# Nodes connect to these ports.
#node-addr: ":9899"
#gossip-addr: ":9898"

# Other senders of telemetry connect to these. An empty value closes the port.
#otlp-grpc-addr: ":4317"
#otlp-http-addr: ":4318"

# How long telemetry is kept, and how many bytes of disk it may use (0: no limit).
#metrics-retention: 360h
#metrics-max-bytes: 0
#traces-retention: 48h
#traces-max-bytes: 0

# Backups of the control state and the keys go to backups/ in data-dir.
#backup-every: 1h
#backup-keep: 48
# The age public key to which `binnacle backup --include-key` encrypts the cluster key.
#backup-recipient: []

#log-level: info
#log-format: text
