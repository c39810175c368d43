package alerting

import (
	"flag"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/promslog"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/promql/promqltest"
	"github.com/prometheus/prometheus/rules"

	"github.com/binnacle-project/binnacle/internal/testing/testkit"
)

var update = flag.Bool("update", false, "rewrite the generated rule files")

func TestReferenceFiles(t *testing.T) {
	for name, make := range map[string]func() ([]byte, error){"prometheus.yaml": PrometheusFile, "grafana.yaml": GrafanaFile} {
		want, err := make()
		if err != nil {
			t.Fatal(err)
		}
		file := filepath.Join("../../packaging/alerts", name)
		testkit.Golden(t, file, string(want), *update)
	}
}

// situations feed each rule an hour and a half of what it is for, and of a
// healthy cluster that looks most like it. One sample a minute, in the notation of
// Prometheus's tests.
var situations = map[string]struct{ fires, quiet string }{
	"BinnacleManagerAway": {
		`up{job="binnacle-manager",instance="m"} 1x80 0x9`,
		`up{job="binnacle-manager",instance="m"} 1x86 0x2`, // restarted
	},
	"BinnacleNoQuorum": {
		`binnacle_manager_writable{job="binnacle-manager",instance="m"} 1x80 0x9`,
		`binnacle_manager_writable{job="binnacle-manager",instance="m"} 1x88 0`, // an election
	},
	"BinnacleManagerSilent": {
		`binnacle_manager_peers_silent{job="binnacle-manager",instance="m"} 0x80 1x9`,
		`binnacle_manager_peers_silent{job="binnacle-manager",instance="m"} 0x87 1 1`, // restarted
	},
	"BinnacleReplicationLag": {
		`binnacle_replication_lag_seconds{job="binnacle-manager",instance="m"} 0.3x60 4x29`,
		`binnacle_replication_lag_seconds{job="binnacle-manager",instance="m"} 0.3x87 90 20`, // catches up after a restart
	},
	"BinnacleNodeDown": {
		`binnacle_nodes{state="down",job="binnacle-manager",instance="m"} 0x80 1x9
		binnacle_node_down{group="edge",node="gw-2",job="binnacle-manager",instance="m"} _x81 1x9
		binnacle_node_down{group="edge",node="gw-2",job="binnacle-manager",instance="m2"} _x81 1x9`,
		`binnacle_nodes{state="left",job="binnacle-manager",instance="m"} 1x90`,
	},
	"BinnacleNodeOutOfMemory": {
		`binnacle_node_out_of_memory{group="edge",node="gw-2",job="binnacle-manager",instance="m"} _x81 1x9`,
		`binnacle_node_out_of_memory{group="edge",node="gw-2",job="binnacle-manager",instance="m"} _x30 1x15`, // long ago
	},
	"BinnacleNoReadyNode": {`
		binnacle_nodes_ready{job="binnacle-manager",instance="m"} 2x80 0x9
		binnacle_nodes{state="suspect",job="binnacle-manager",instance="m"} 0x80 2x9`, `
		binnacle_nodes_ready{job="binnacle-manager",instance="m"} 0x90
		binnacle_nodes{state="left",job="binnacle-manager",instance="m"} 3x90
		binnacle_nodes{state="alive",job="binnacle-manager",instance="m"} 0x90`, // nobody has joined yet
	},
	"BinnacleReadOnly": {`
		binnacle_state_read_only{job="binnacle-manager",instance="m"} 0x90
		binnacle_metrics_read_only{job="binnacle-manager",instance="m"} 0x90
		binnacle_traces_read_only{job="binnacle-manager",instance="m"} 0x80 1x9`, `
		binnacle_state_read_only{job="binnacle-manager",instance="m"} 0x90`,
	},
	"BinnacleTelemetryLate": {`
		binnacle_metrics_log_last_sync_timestamp_seconds{job="binnacle-manager",instance="m"} 0+60x80 4800x9
		binnacle_metrics_points_total{job="binnacle-manager",instance="m"} 0+100x90`, `
		binnacle_metrics_log_last_sync_timestamp_seconds{job="binnacle-manager",instance="m"} 0+60x10 600x79
		binnacle_metrics_points_total{job="binnacle-manager",instance="m"} 0+100x10 1000x79`, // nothing comes in
	},
	"BinnacleTelemetryRefused": {
		`binnacle_metrics_points_rejected_total{reason="series_limit",job="binnacle-manager",instance="m"} 0x50 0+10x39`,
		`binnacle_metrics_points_rejected_total{reason="series_limit",job="binnacle-manager",instance="m"} 0x80 10x9`, // once
	},
	"BinnacleDamage": {
		`binnacle_traces_files_quarantined_total{job="binnacle-manager",instance="m"} _x80 1x9`,
		`binnacle_metrics_blocks_quarantined_total{job="binnacle-manager",instance="m"} 2x90`, // long ago
	},
	"BinnacleBackupFailed": {
		`binnacle_backups_failed_total{job="binnacle-manager",instance="m"} 0x80 1x9`,
		`binnacle_backups_failed_total{job="binnacle-manager",instance="m"} 0x90`,
	},
	"BinnacleLicenseEnds": {
		`binnacle_license_expires_seconds{job="binnacle-manager",instance="m"} 864000x90`,
		`binnacle_license_expires_seconds{job="binnacle-manager",instance="m"} 1e12x90`,
	},
	"BinnacleLicenseProblem": {
		`binnacle_license_problem{job="binnacle-manager",instance="m"} 0x50 1x39`,
		`binnacle_license_problem{job="binnacle-manager",instance="m"} 0x90`,
	},
	"BinnacleRolloutAsks": {
		`binnacle_rollout_asking{group="edge",job="binnacle-manager",instance="m"} 1x90`,
		`binnacle_rollout_asking{group="edge",job="binnacle-manager",instance="m"} 1x87 0x2`, // promoted
	},
	"BinnacleRolloutFailed": {
		`binnacle_rollout_failed{group="edge",job="binnacle-manager",instance="m"} _x85 1x4`, // the group's first
		`binnacle_rollout_failed{group="edge",job="binnacle-manager",instance="m"} 1x80 0x9`,
	},
	IncidentRule: {`
		binnacle_incident{incident="failing/unknown_key",severity="critical",summary="a",job="binnacle-manager",instance="m"} _x85 1x4
		binnacle_incident{incident="failing/unknown_key",severity="critical",summary="b",job="binnacle-manager",instance="m2"} _x85 1x4`,
		`binnacle_incident{incident="slow/group/edge",severity="warning",job="binnacle-manager",instance="m"} 1x90`,
	},
	IncidentWarningRule: {
		`binnacle_incident{incident="slow/group/edge",severity="warning",job="binnacle-manager",instance="m"} _x85 1x4`,
		`binnacle_incident{incident="slow/group/edge",severity="warning",job="binnacle-manager",instance="m"} 1x80 stale`,
	},
	TroubleRule: {`
		binnacle_trouble{trouble="node/lease_ended",group="edge",severity="critical",summary="a",job="binnacle-manager",instance="m"} _x85 2x4
		binnacle_trouble{trouble="node/lease_ended",group="edge",severity="critical",summary="b",job="binnacle-manager",instance="m2"} _x85 3x4`,
		`binnacle_trouble{trouble="license/seats",severity="warning",job="binnacle-manager",instance="m"} 1x90`,
	},
	TroubleWarningRule: {
		`binnacle_trouble{trouble="license/seats",severity="warning",job="binnacle-manager",instance="m"} _x85 1x4`,
		`binnacle_trouble{trouble="node/not_ready",severity="warning",job="binnacle-manager",instance="m"} _x89 1`, // it has just started
	},
	"BinnacleDiskLow": {
		`binnacle_state_disk_free_bytes{job="binnacle-manager",instance="m"} 5e9x70 5e8x19`,
		`binnacle_state_disk_free_bytes{job="binnacle-manager",instance="m"} 5e9x85 5e8x4`, // a compaction
	},
	"BinnacleCertificateEnds": {
		`binnacle_certificate_expiry_timestamp_seconds{job="binnacle-manager",instance="m"} 864000x90`,
		`binnacle_certificate_expiry_timestamp_seconds{job="binnacle-manager",instance="m"} 864000x80 8640000x9`, // renewed
	},
	"BinnacleAlertsUndelivered": {
		`binnacle_alerts_receiver_failing{receiver="slack-1",job="binnacle-manager",instance="m"} 0x80 1x9`,
		`binnacle_alerts_receiver_failing{receiver="slack-1",job="binnacle-manager",instance="m"} 1x80 0x9`,
	},
	"BinnacleAlertReachesNobody": {
		`binnacle_alerts_unreached{receiver="slack-1",job="binnacle-manager",instance="m"} 0x80 2x9`,
		`binnacle_alerts_unreached{receiver="slack-1",job="binnacle-manager",instance="m"} 2x80 0x9`,
	},
	"BinnacleNodeCertificateEnds": {
		`binnacle_node_certificate_expiry_timestamp_seconds{job="binnacle-manager",group="default",node="gw",file="cert.pem"} 864000x89`,
		`binnacle_node_certificate_expiry_timestamp_seconds{job="binnacle-manager",group="default",node="gw",file="cert.pem"} 864000x80 8640000x9`, // renewed
	},
	"BinnacleNodeCertificateIgnored": {
		`binnacle_node_certificate_ignored{job="binnacle-manager",group="default",node="gw",file="cert.pem"} 0x80 1x9`,
		`binnacle_node_certificate_ignored{job="binnacle-manager",group="default",node="gw",file="cert.pem"} 0x89 1`, // between the two files
	},
	"BinnacleBackendHostEjected": {
		`binnacle_gateway_backend_ejected{group="default",instance="n",server_address="billing",server_port="80",binnacle_revision="1"} 0x80 1x9`, `
		binnacle_gateway_backend_ejected{group="default",instance="n",server_address="billing",server_port="80",binnacle_revision="1"} 1x88
		binnacle_gateway_backend_ejected{group="default",instance="n",server_address="billing",server_port="80",binnacle_revision="2"} _x88 0x2`,
	},
	"BinnacleBackendErrors": {`
		backend:http_client_request_duration_seconds_count{server_address="billing",outcome="error"} 0x80 30+30x9
		backend:http_client_request_duration_seconds_count{server_address="billing",outcome="ok"} 0+70x90`, `
		backend:http_client_request_duration_seconds_count{server_address="rare",outcome="error"} 0+1x90
		backend:http_client_request_duration_seconds_count{server_address="busy",outcome="error"} 0+30x90
		backend:http_client_request_duration_seconds_count{server_address="busy",outcome="ok"} 0+1000x90`,
	},
	"BinnacleGroupBackendErrors": {`
		backend:http_client_request_duration_seconds_count{group="shop",server_address="billing",outcome="error"} 0x80 30+30x9
		backend:http_client_request_duration_seconds_count{group="shop",server_address="billing",outcome="ok"} 0+70x90
		backend:http_client_request_duration_seconds_count{group="test",server_address="billing",outcome="ok"} 0+1000x90`, `
		backend:http_client_request_duration_seconds_count{group="shop",server_address="both",outcome="ok"} 0+70x90
		backend:http_client_request_duration_seconds_count{group="test",server_address="both",outcome="error"} 0+1x90
		backend:http_client_request_duration_seconds_count{group="test",server_address="both",outcome="ok"} 0+70x90`,
	},
	"BinnacleRemoteRefuses": {
		`binnacle_forward_refusing{signal="metrics",instance="m"} 0x88 1 1`,
		`binnacle_forward_refusing{signal="metrics",instance="m"} 1x80 0x9`,
	},
	"BinnacleRemoteAway": {
		`binnacle_forward_lag_seconds{signal="metrics",instance="m"} 0x80 0+60x9`,
		`binnacle_remote_up{signal="metrics",instance="m"} 1x87 0x2`, // it restarts
	},
	"BinnacleRemoteLoss": {
		`binnacle_forward_items_total{signal="traces",result="dropped",instance="m"} 0x85 9x4`,
		`binnacle_forward_items_total{signal="traces",result="sent",instance="m"} 0+9x90`,
	},
	"BinnacleFleetErrors": {`
		group:http_server_request_duration_seconds_count{group="edge",outcome="error"} 0+10x90
		group:http_server_request_duration_seconds_count{group="edge",outcome="ok"} 0+90x90`, `
		group:http_server_request_duration_seconds_count{group="edge",outcome="error"} 0+1x90
		group:http_server_request_duration_seconds_count{group="edge",outcome="ok"} 0+99x90`,
	},
}

// TestRulesFireWhenTheyShould has Prometheus's own rule engine evaluate each rule
// every minute.
func TestRulesFireWhenTheyShould(t *testing.T) {
	for _, r := range Rules() {
		s, ok := situations[r.Name]
		if !ok {
			t.Errorf("%s: give it a situation, and a healthy one", r.Name)
			continue
		}
		if got := firing(t, r, s.fires); len(got) != 1 {
			t.Errorf("%s: %d alerts fire in the situation it is for; want 1\n%s", r.Name, len(got), s.fires)
		}
		if got := firing(t, r, s.quiet); len(got) != 0 {
			t.Errorf("%s: %v fires for a healthy cluster\n%s", r.Name, got, s.quiet)
		}
	}
}

// firing returns the alerts of r that fire at the end of series.
func firing(t *testing.T, r Rule, series string) (found []*rules.Alert) {
	t.Helper()
	store := promqltest.LoadedStorage(t, "load 1m\n"+strings.TrimSpace(series))
	defer store.Close()
	ask := rules.EngineQueryFunc(promqltest.NewTestEngine(t, false, 5*time.Minute, 1e6), store)
	expr, err := parser.NewParser(parser.Options{}).ParseExpr(r.Expr)
	if err != nil {
		t.Fatalf("%s: %v", r.Name, err)
	}
	rule := rules.NewAlertingRule(r.Name, expr, r.For, 0, labels.FromMap(r.labels()), labels.FromMap(r.annotations()),
		labels.EmptyLabels(), "", true, promslog.NewNopLogger())
	for minute := range 90 {
		if _, err := rule.Eval(t.Context(), 0, time.Unix(int64(minute)*60, 0), ask, nil, 0); err != nil {
			t.Fatalf("%s: %v", r.Name, err)
		}
	}
	for _, a := range rule.ActiveAlerts() {
		if a.State == rules.StateFiring {
			found = append(found, a)
		}
	}
	return found
}
