//go:build slow

package manual

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"filippo.io/age"
)

// TestOperateNodes runs the examples that need no cluster on two single nodes, the regions east (1) and west (2).
func TestOperateNodes(t *testing.T) {
	t.Parallel()
	// The backend creates a file for the path of each request.
	requests := t.TempDir()
	backend := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// A step waits for the file.
		_ = os.WriteFile(filepath.Join(requests, strings.ReplaceAll(r.URL.Path, "/", "_")), nil, 0o600)
		fmt.Fprint(w, "{}")
	}))
	t.Cleanup(backend.Close)
	s := newOperatorSite(t, 2)
	s.environ = append(s.environ, "REQUESTS="+requests)
	for _, url := range []string{
		"https://acme.example", "https://api.acme.example", "https://id.acme.example", "http://127.0.0.1:4318",
	} {
		s.swap = append(s.swap, url, backend.URL)
	}
	key, err := age.GenerateHybridIdentity()
	if err != nil {
		t.Fatal(err)
	}
	s.write(t, "backup.key", key.String())
	s.write(t, "backup.pub", key.Recipient().String())
	s.follow(t, nodeSteps)
}

var _ = accountSteps("TestOperateNodes", nodeSteps)

var nodeSteps = slices.Concat(credentialSteps, configurationSteps, regionSteps, securitySteps, backupSteps, tenantSteps,
	balancerSteps, settingsSteps)

// singleNodeStep writes the files of a single node.
func singleNodeStep(node int) operatorStep {
	return operatorStep{
		node: node,
		file: "tests/manual/testdata/operate-single.yml",
		run: `install_files; cp example /etc/hawser/hawser.yml
		echo "HAWSER_ADMIN_TOKENS=$(cat admin-entries)" >/etc/hawser/node.env; hawser token keygen --out /etc/hawser/secrets/region.secret`,
	}
}

// configurationSteps starts the nodes. Later steps check the effects of their settings.
var configurationSteps = []operatorStep{
	singleNodeStep(1),
	{page: "../optional/anomalies/README", marker: "```yaml", merge: true},
	{page: "../optional/forecast/README", marker: "```yaml", merge: true},
	{page: "tenants", marker: "pool: gold", merge: true},
	{page: "../reference/storage", marker: "```yaml", merge: true},
	{page: "security", marker: "```yaml", merge: true},
	{page: "../optional/regions/README", marker: "name: east", merge: true},
	{page: "../optional/regions/README", marker: "home_generation", merge: true},
	{
		page:   "security",
		marker: "token admin",
		run:    `. example >ann; sed -i "s/$/,$(grep -oE 'ann:operator:\w+' ann)/" /etc/hawser/node.env`,
	},
	{page: "security", marker: "config check", run: ". example; serve", want: "hawser.yml: ok"},

	singleNodeStep(2),
	{node: 2, page: "../optional/regions/README", marker: "name: west", merge: true},
	{node: 2, page: "../optional/regions/README", marker: "home_generation", merge: true},
	{
		node:   2,
		page:   "tls",
		marker: "public.crt",
		merge:  true,
		run: `cp pki/node-2.crt /etc/hawser/tls/public.crt; cp pki/node-2.key /etc/hawser/tls/public.key
		echo HAWSER_EDGE_TLS_TICKETS=cluster >>/etc/hawser/node.env`,
	},
	{
		node:   2,
		page:   "monitoring",
		marker: "OTEL",
		run:    "set -a; . example; OTEL_METRIC_EXPORT_INTERVAL=2000; serve; await_ready",
		check:  "ls $REQUESTS/_v1_metrics",
	},
	{
		node:  2,
		run:   "write_token demo",
		check: "hawser pub demo news.1 1 --url wss://NODE_HOST:8080 --ca-file pki/ca.crt --token-file demo.token",
	},

	{run: "await_ready", check: "admin_api /metrics | grep '^hawser_cluster_anomaly{'"},
	{
		page:   "monitoring",
		marker: "scrape_configs",
		needs:  "prometheus",
		run: `install -D pki/ca.crt /etc/prometheus/hawser-ca.crt
		cp example prometheus.yml; echo 'global: {scrape_interval: 3s}' >>prometheus.yml`,
	},
	{file: "deploy/prometheus/hawser.rules.yml", needs: "prometheus", run: `cp example hawser.rules.yml
		in_background prometheus prometheus --config.file prometheus.yml --storage.tsdb.path samples --web.listen-address NODE_HOST:7090`},
	{page: "../optional/forecast/README", marker: "```sh", want: "of the required 24 hours have been recorded"},
	{page: "../reference/storage", marker: "explain channel", check: ". example", want: "0 keys .* in stream"},
	{
		page:   "monitoring",
		marker: "doctor",
		run:    ":",
		check:  "unset -f hawser; ! . example",
		want:   "the region is not linked",
	},
}

var regionSteps = []operatorStep{
	{
		page:   "../optional/regions/README",
		marker: "region invite",
		run:    ". example >invitation; cat invitation",
		want:   "hawser region link 'tls://10.0.0.1:7422' hwr_",
	},
	{
		node:   2,
		page:   "../optional/regions/README",
		marker: "region link",
		swap:   []string{"east-1.example.com", "10.0.0.1", "hwr_…", `"$(grep -oE -m 1 'hwr_\S+' invitation)"`},
	},
	{
		node:   2,
		page:   "../optional/regions/README",
		marker: "region ls",
		run:    `sed -n 's/^\$ //p' example >command`,
		check:  ". command",
		shows:  "region ls",
	},
	{check: "hawser explain channel demo chat:1", want: "stored in west"},
	{page: "../optional/regions/README", marker: "unlink", check: "hawser region ls >regions; ! grep ^west regions"},
}

var securitySteps = []operatorStep{
	{run: `HAWSER_ADMIN_TOKEN=$(grep -oE -m 1 'hwa_\S+' ann) hawser node weight node-1 99`},
	{
		page:   "security",
		marker: "cert client",
		run:    "unset HAWSER_ADMIN_TOKEN HAWSER_ADMIN_CA; . example",
		want:   `node-1[ *]+active`,
	},
	{
		page:   "security",
		marker: "token revoke",
		swap:   []string{"ID", `"$(hawser token ls | awk 'NR == 2 {print $1}')"`},
		check:  "hawser token ls >tokens; ! grep yes tokens",
		want:   ` 3 +yes`,
	},
	{node: 2, page: "security", marker: "tickets", run: `await 'hawser tickets ls | grep seals >old-key'; . example`,
		check: `read -r old _ <old-key; hawser tickets ls >keys; grep seals keys; ! grep "$old" keys`},
}

var backupSteps = []operatorStep{
	{check: `client pub demo news.1 '"saved"'`},
	{
		page:   "backup",
		marker: "promql",
		needs:  "prometheus",
		check:  "query_lines example",
		run:    "cp example overdue",
		want:   `"value"`,
	},
	{page: "backup", marker: "backup monday.backup\n"},
	{needs: "prometheus", check: "query_lines overdue", want: `"result":\[\]`},
	{page: "backup", marker: "verify", want: "news_all +history +[1-9]"},
	{page: "backup", marker: "--passphrase-file", check: "head -n 1 monday.backup.age", want: "age-encryption.org"},
	{
		page:   "backup",
		marker: "pipefail",
		swap:   []string{"ssh vault", "sh -c"},
		check:  "hawser backup verify hawser-*.backup.age --identity-file backup.key",
	},
	{
		page:   "backup",
		marker: "restore",
		swap:   []string{"\n", " --yes\n"},
		run:    "hawser channel purge --yes demo news.1; . example",
		check:  "client sub demo news.1 --history 1 --count 1",
		want:   `"saved"`,
	},
}

const showAcme = "hawser tenant show acme"

var tenantSteps = []operatorStep{
	{page: "tenants", marker: "tenant add acme", want: "signing secret.*API key"},
	{page: "tenants", marker: "add globex", check: "hawser tenant show globex", want: "5000.*1000"},
	{page: "tenants", marker: "--unset", check: showAcme + " >acme; grep 20000 acme; ! grep /hawser acme"},
	{page: "tenants", marker: "# acme.yml", run: "cp example acme.yml"},
	{page: "tenants", marker: "--file", check: showAcme, want: "https://acme.example/hawser"},
	{page: "tenants", marker: "tenant ls", want: "globex.*app.acme.example"},
	{
		page:   "../reference/tenants",
		marker: "```yml",
		swap:   []string{"a-long-random-token", "x7Kq9ZpL2mN9qo8uLOickgx2ZMRZoMye"},
		run:    "hawser tenant set acme --file example",
		check:  showAcme,
		want:   "acme-realtime",
	},
	{run: "hawser tenant remove acme --yes"},
	{
		page:   "../reference/tenants",
		marker: "token tenant",
		swap:   []string{"--user ann", "--user ann --sub news.1 >acme.token"},
		run:    ". example; in_background ann await 'client sub acme news.1'",
		check:  "hawser session ls",
		want:   "acme .* ann",
	},
	{
		page:   "tenants",
		marker: "key create",
		want:   "billing +publish",
		check:  "hawser tenant key ls acme >keys; ! grep billing keys",
	},
	{page: "../reference/tenants", marker: "--pusher", want: "Pusher.*secret"},
	{
		page:   "../reference/tenants",
		marker: "nats add",
		want:   "password.*shop",
		check:  "hawser tenant nats ls acme >keys; ! grep shop keys",
	},
	{
		page:   "../reference/tenants",
		marker: "webhook add",
		want:   "whsec_",
		check:  showAcme + " >acme; ! grep /events acme",
	},
	{page: "tenants", marker: "--max-messages 2000", check: "hawser tenant usage", want: "acme[^\n]*5000[^\n]*2000"},
	{
		page:   "../reference/tenants",
		marker: "promql",
		needs:  "prometheus",
		run:    ":",
		check:  "query_lines example",
		want:   `{"job":"hawser","tenant":"acme"}.*"limit":.*"class":`,
	},
	{
		page:   "../reference/tenants",
		marker: "--connect-hook",
		check:  "client pub acme news.1 1 || true; ls $REQUESTS/_hawser_connect",
	},
	{page: "tenants", marker: "--pool", check: showAcme + "; hawser node ls", want: "pool:? +gold.*node-1[^\n]*gold"},
}

var balancerSteps = []operatorStep{
	{
		page:   "balancers",
		marker: "--check",
		run: `cp /etc/hawser/hawser.yml .; mkdir -p /etc/nginx/conf.d; export HAWSER_EDGE_FORWARDED_FROM=127.0.0.1
		hawser front nginx --config hawser.yml --out /etc/nginx/conf.d/site.conf; . example; grep server haproxy.cfg`,
		want: "server node-1 10.0.0.1:8080",
	},
	// Package tests/balancers runs nginx with this file.
	{
		page:   "balancers",
		marker: "--follow",
		swap:   []string{"nginx -s reload", "cp /etc/nginx/conf.d/hawser.conf reloaded"},
		run:    "in_background front . example",
		check:  "grep '10.0.0.1:8080 weight=' reloaded",
	},
}

var settingsSteps = []operatorStep{
	{page: "upgrade", marker: "node upgrade", check: "grep 'upgraded in place' node-1.log"},
	{
		node:   2,
		page:   "upgrade",
		marker: "/usr/local/bin/hawser\n```",
		run:    "ln /usr/local/bin/hawser old; . example; test ! old -ef /usr/local/bin/hawser",
	},
	{
		node:   2,
		page:   "upgrade",
		marker: "--upgrade",
		swap:   forceRestart,
		want:   "nothing was restarted.*node-2 upgraded in",
	},
	{
		node:   2,
		page:   "settings",
		marker: "--upgrade",
		swap:   forceRestart,
		run:    "echo HAWSER_CLUSTER_ZONE=north >>/etc/hawser/node.env; . example",
		check:  "hawser node ls",
		want:   "north",
	},
	// These commands store the versions 1 to 6, including the one from the node's files.
	{
		run: `for size in 3 4 5 6 7; do sed "s/1MiB/${size}MiB/" hawser.yml >next.yml; hawser config apply next.yml; done`,
	},
	{page: "settings", marker: "rollback", check: "hawser config show | grep 'history_bytes: 6MiB'"},
	{page: "settings", marker: "--if-version", check: "hawser config history", want: `"version": 8.*deploy 1234`},
	{
		page:   "settings",
		marker: "use-files",
		check:  "grep 7MiB current/settings.yml; hawser config show | grep 'history_bytes: 1MiB'",
	},
	{page: "security", marker: "--revoke", want: "auth.hmac_previous are revoked",
		run: `leaked=$(hawser token keygen); hawser config show | sed "s/hmac_secret: .*/hmac_secret: $leaked/" | hawser config apply -
		hawser config show | sed -E "s/( *)hmac_secret: .*/\1hmac_secret: $(hawser token keygen)\n\1hmac_previous: $leaked/" | hawser config apply -
		hawser config show | sed /hmac_previous:/d >settings.yml; . example`},
}
