package serve

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"hawser/edge/cmd/hawser/internal/remote"
	"hawser/edge/node"
	"hawser/edge/node/config"
	"hawser/proto/names"
)

// The examples in the startup banner use the same tenant and channel as the demo page, so
// that their messages appear on that page.
const (
	devTenant  = "demo"
	devChannel = "chat"
	devMessage = `{"from":"terminal","text":"hello"}`
)

// writeStarting prints a message while the nodes start.
func writeStarting(w io.Writer, nodes int) {
	what := "a node"
	if nodes > 1 {
		what = fmt.Sprintf("a cluster of %d nodes", nodes)
	}
	fmt.Fprintf(w, "hawser dev is starting %s; this takes a few seconds...\n", what)
}

// writeBanner prints the addresses and example commands for "hawser dev". The examples use
// the first node, and assume a shell with the given environment.
func writeBanner(w io.Writer, members []member, environ []string) {
	cfg, at := members[0].cfg, members[0].at
	web, socket := "http://", "ws://"
	if cfg.ServesTLS() {
		web, socket = "https://", "wss://"
	}
	admin := adminURL(cfg, at)
	fmt.Fprintf(w, "\nhawser dev is up: %s\n\n", clusterTitle(members))
	fmt.Fprintf(w, "  demo page  %s/\n", web+at.Edge)
	fmt.Fprintf(w, "  WebSocket  %s/ws/%s     (any tenant name works)\n", socket+at.Edge, devTenant)
	for _, p := range cfg.ProtocolSummaries() {
		if p.DevPath != "" {
			fmt.Fprintf(w, "  %-10s %s     (%s)\n", p.Name, socket+at.Edge+p.DevPath, p.DevNote)
		}
	}
	fmt.Fprintf(w, "  NATS       %s\n", natsURL(cfg, at))
	if at.App != "" {
		base, _, hint := describeAPI(cfg, at)
		fmt.Fprintf(w, "  HTTP API   %s/v1/     (%s)\n", base, hint)
	}
	fmt.Fprintf(w, "  admin      %s/readyz  and  /metrics\n", admin)
	fmt.Fprintf(w, "  console    %s/console/\n", admin)
	if len(members) > 1 {
		writeMembers(w, members)
	}
	if cfg.Auth.AllowAnonymous && !cfg.Hooks.Connect {
		fmt.Fprintf(w, "\nIn development mode, clients do not need a token, and only this machine can connect.\n\"hawser serve\" requires tokens.\n")
	} else {
		fmt.Fprintf(w, "\nClients must authenticate according to your configuration. Only this machine can connect.\n")
	}
	writePublish(w, cfg, at)
	if len(members) > 1 {
		writeDrainExample(w, admin, cfg.Node.ID, environ)
	}
	fmt.Fprintf(w, "\nNext steps: %s. Press Ctrl-C to drain and stop.\n\n", quickStartPath())
}

// quickStartPath returns the path of the quick start in the package that installed this binary,
// or else its path in the repository and in the release archive.
func quickStartPath() string {
	const page = "deploy/manual/start/quickstart.md"
	if binary, err := os.Executable(); err == nil {
		installed := filepath.Join(filepath.Dir(binary), "../share/hawser", page)
		if _, err := os.Stat(installed); err == nil {
			return installed
		}
	}
	return page
}

func adminURL(cfg config.Config, at node.Addrs) string {
	if cfg.Admin.TLSCertFile != "" {
		return "https://" + at.Admin
	}
	return "http://" + at.Admin
}

// describeAPI returns the URL of the backend API, the shell-quoted Authorization header,
// and a hint about the API key. If API keys are configured, they replace the development
// key. Configured keys cannot be printed, because only their hashes are available.
func describeAPI(cfg config.Config, at node.Addrs) (base, header, hint string) {
	base = "http://" + at.App
	if cfg.Applications.TLSCertFile != "" {
		base = "https://" + at.App
	}
	if _, key := cfg.APIAccess(at.App); key != "" {
		return base, "'Authorization: Bearer " + key + "'", "the key is " + key
	}
	return base, `"Authorization: Bearer $API_KEY"`, "set API_KEY to one of your configured keys"
}

func clusterTitle(members []member) string {
	if len(members) == 1 {
		return "node " + members[0].cfg.Node.ID
	}
	return fmt.Sprintf("a cluster of %d nodes", len(members))
}

// writeMembers prints the addresses of each node.
func writeMembers(w io.Writer, members []member) {
	fmt.Fprintf(w, "\n  %-10s %-21s  %-21s  %-21s  %s\n", "node", "clients", "HTTP API", "admin", "NATS")
	for _, m := range members {
		fmt.Fprintf(w, "  %-10s %-21s  %-21s  %-21s  %s\n", m.cfg.Node.ID, m.at.Edge, m.at.App, m.at.Admin, natsURL(m.cfg, m.at))
	}
}

// writePublish prints example commands that publish to the demo page's channel. It prints
// nothing if the configured rules do not allow publications on that channel.
func writePublish(w io.Writer, cfg config.Config, at node.Addrs) {
	if rule, number := cfg.RuleOf(devChannel); number == 0 || rule.Class == config.State {
		return
	}
	subject := cfg.PublishSubject(devTenant)
	request := fmt.Sprintf(`{"channel":%q,"data":%s}`, devChannel, devMessage)
	fmt.Fprintf(w, "\nPublish a message to the demo page's chat channel:\n\n")
	if at.App != "" {
		base, header, _ := describeAPI(cfg, at)
		fmt.Fprintf(w, "  curl %s/v1/publish -H %s -d '{\"tenant\":%q,\"channel\":%q,\"data\":%s}'\n\nor\n\n",
			base, header, devTenant, devChannel, devMessage)
	}
	fmt.Fprintf(w, "  nats -s %s request %s '%s'\n", natsURL(cfg, at), subject, request)
	fmt.Fprint(w, bashRequest(cfg, at, subject, request))
}

// writeDrainExample prints example commands that drain the node that serves the demo page. It
// omits the --admin flag if the commands would use that URL anyway.
func writeDrainExample(w io.Writer, admin, id string, environ []string) {
	flag := ""
	if !slices.Equal(remote.DefaultAddresses(environ), []string{admin}) {
		flag = " --admin " + admin
	}
	fmt.Fprintf(w, "\nDrain a node and watch the demo page move to another node without interruption:\n\n"+
		"  hawser node ls%[1]s\n"+
		"  hawser node drain %[2]s --wait%[1]s\n"+
		"  hawser node undrain %[2]s%[1]s\n", flag, id)
}

// natsURL returns the NATS URL for backends. It hides passwords, because users often share
// screenshots of the banner.
func natsURL(cfg config.Config, at node.Addrs) string {
	servers := strings.Split(cmp.Or(cfg.NATS.URL, at.NATS), ",")
	for i, server := range servers {
		if server = strings.TrimSpace(server); !strings.Contains(server, "://") {
			server = "nats://" + server
		}
		servers[i] = server
	}
	return names.RedactURLs(strings.Join(servers, ","))
}

// bashRequest returns a bash command that sends a request without a NATS client. The command reads the
// server's INFO line before it writes. It then skips the MSG line, and prints the response that follows.
func bashRequest(cfg config.Config, at node.Addrs, subject, request string) string {
	if cfg.NATS.URL != "" || cfg.NATS.User != "" || cfg.NATS.Token != "" {
		return ""
	}
	host, port, err := net.SplitHostPort(strings.TrimPrefix(at.NATS, "nats://"))
	if err != nil {
		return ""
	}
	return fmt.Sprintf(`
or, with nothing but bash:

  exec 3<>/dev/tcp/%s/%s; read -u3; printf 'CONNECT {"verbose":false}\r\nSUB _INBOX.bash 1\r\nPUB %s _INBOX.bash %d\r\n%s\r\n' >&3; read -u3; read -ru3; echo "$REPLY"; exec 3>&-
`, host, port, subject, len(request), request)
}
