package serve

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"hawser/cluster/direct"
	"hawser/cluster/rollout"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
)

// readyTimeout is the timeout of the health request. It is well below Docker's default
// health check timeout of 30 s.
const readyTimeout = 5 * time.Second

func newReady(p command.Process) *cobra.Command {
	s := &command.Sources{Base: config.Default(), Environ: p.Environ, Flags: map[string]string{}}
	listen, path := "", "/readyz"
	live := false
	var pods []string
	cmd := &cobra.Command{
		Use:   "ready",
		Short: "Check whether the local node is ready",
		Long: "Request /readyz from the node on this machine, using the address in the node's configuration.\n" +
			"The exit code is 0 if the node is ready. Otherwise, the command prints the reason and exits with\n" +
			"1. Use this command as the container image's health check.\n\n" +
			"A node is not ready while NATS is unavailable, although its clients stay connected. Use --live\n" +
			"if your orchestrator replaces unhealthy containers, as Docker Swarm does.\n\n" +
			"With --rollout, the command instead checks whether a Kubernetes rollout may stop its first pod.",
		Example: "  hawser ready --config /etc/hawser/hawser.yml",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(pods) > 0 {
				return checkRollout(cmd.Context(), pods)
			}
			if listen != "" {
				s.Flags["admin.listen"] = listen
			}
			if live {
				path = "/livez"
			}
			if file := s.Path(); file != "" {
				if _, err := os.ReadFile(file); err != nil {
					return command.Usagef("configuration file: %w", err)
				}
			}
			cfg, _ := config.Load(s.Settings()) // configuration errors are left for "hawser serve" to report
			url, err := cfg.Admin.LocalURL(cfg.Admin.Listen)
			if err != nil {
				return command.Usage(err)
			}
			return checkHealth(cmd.Context(), url+path)
		},
	}
	s.AddFileFlag(cmd)
	cmd.Flags().StringVar(&listen, "admin.listen", "", "admin `address` of the node; required if \"hawser serve\" was started with --admin.listen")
	cmd.Flags().BoolVar(&live, "live", false, "check only that the process responds (/livez)")
	cmd.Flags().StringSliceVar(&pods, "rollout", nil, "admin `URLs` of all pods of a StatefulSet, in the order of their ordinals")
	return cmd
}

func checkRollout(ctx context.Context, urls []string) error {
	var pods []rollout.Peer
	for _, url := range urls {
		if !strings.HasPrefix(url, "https://") && !strings.HasPrefix(url, "http://") {
			return command.Usagef("--rollout %q: must be an admin URL, such as https://hawser-0.hawser-nodes:8090", url)
		}
		pods = append(pods, rollout.Peer{ID: url, AdminURL: url})
	}
	return rollout.CheckFirstStop(ctx, newHealthClient(), pods)
}

// newHealthClient returns a client that, like the kubelet's probes, uses no proxy and does not verify
// certificates. A node's certificate is issued for its external name, and a health request does
// not contain any secrets.
func newHealthClient() *http.Client {
	transport := direct.Transport(nil)
	transport.TLSClientConfig, transport.DisableKeepAlives = &tls.Config{InsecureSkipVerify: true}, true
	return &http.Client{Transport: transport}
}

// checkHealth returns nil if url responds with status 200. Otherwise, it returns an error
// that includes the reason given in the response.
func checkHealth(ctx context.Context, url string) error {
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	answer, err := newHealthClient().Do(request)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return fmt.Errorf("not ready: cannot connect to %s; specify the node's configuration with --config, or its address with --admin.listen", url)
	}
	if err != nil {
		return fmt.Errorf("not ready: %w", err)
	}
	defer answer.Body.Close()
	if answer.StatusCode == http.StatusOK {
		return nil
	}
	var said struct{ Reason string }
	_ = json.NewDecoder(io.LimitReader(answer.Body, 64<<10)).Decode(&said) // the HTTP status is reported instead if the body does not give a reason
	return errors.New("not ready: " + cmp.Or(said.Reason, answer.Status))
}
