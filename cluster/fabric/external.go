package fabric

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/streams"
	"hawser/proto/names"
)

// ErrUnreachable marks an error of CheckExternal that can end without a change of the settings.
var ErrUnreachable = bus.ErrUnreachable

// CheckExternal returns nil if one of the servers in cfg.URL accepts the node, and offers JetStream if
// the node's classes need it. Otherwise, the error has a line for each server.
func CheckExternal(ctx context.Context, cfg Config) error {
	var failures []error
	for server := range strings.SplitSeq(cfg.URL, ",") {
		if server = strings.TrimSpace(server); server == "" {
			continue
		}
		err := checkExternalServer(ctx, cfg, server)
		if err == nil || ctx.Err() != nil {
			return context.Cause(ctx)
		}
		failures = append(failures, fmt.Errorf("%s: %w", names.RedactURLs(server), err))
	}
	return errors.Join(failures...)
}

func checkExternalServer(ctx context.Context, cfg Config, server string) error {
	access := cfg.access()
	access.URL = server
	connection, err := access.ConnectOnce()
	if err != nil {
		return err
	}
	defer connection.Close()
	if !slices.ContainsFunc(cfg.Classes, history.Class.HasStream) {
		return nil
	}
	api, err := streams.NewJetStream(connection, cfg.JetStreamDomain)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	switch _, err := api.AccountInfo(ctx); {
	case err == nil:
		return nil
	case errors.Is(connection.LastError(), nats.ErrPermissionViolation):
		return fmt.Errorf("%w; give the user the permissions that deploy/nats/nats.conf lists for the nodes",
			connection.LastError())
	case streams.IsDisabled(err):
		return fmt.Errorf("%w; history and state channels need JetStream, so enable it for the server and "+
			"the account, or check nats.jetstream_domain", err)
	default:
		return fmt.Errorf("%w: JetStream does not respond: %w", ErrUnreachable, err)
	}
}
