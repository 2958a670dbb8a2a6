package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"hawser/sim/bench/server"
)

// The values of --dialects.
const (
	centrifugoDialectName = "centrifugo"
	pusherDialectName     = "pusher"
)

func (o options) validateDialects() error {
	for i, name := range o.dialects {
		isUnknown := name != centrifugoDialectName && name != pusherDialectName
		if isUnknown || slices.Contains(o.dialects[:i], name) {
			return fmt.Errorf("--dialects %q: must list centrifugo, pusher or both, each at most once", name)
		}
	}
	if len(o.dialects) > 0 && !o.spawn {
		return errors.New("--dialects requires --spawn, because each protocol is measured on a new server")
	}
	return nil
}

// centrifugoEndpoint returns the path and the client for Centrifugo's protocol in the wire format
// of --protocol.
func (o options) centrifugoEndpoint() (path string, d dialect) {
	if o.codec().Text() {
		return centrifugoPath, centrifugalJSON{}
	}
	return centrifugoPath, centrifugal{}
}

// openDialects starts one hawser server for each value of --dialects, and appends it to targets.
// The caller must close the returned targets even if there is an error.
func openDialects(ctx context.Context, o options, launch server.Launcher, targets []*target) ([]*target, error) {
	for _, name := range o.dialects {
		flag := "--centrifugo.tenant=demo"
		path, d := o.centrifugoEndpoint()
		if name == pusherDialectName {
			flag = "--pusher.apps=[{id: demo, key: demo, secret: " + rand.Text() + "}]"
			path, d = "/app/demo?protocol=7", pusherDialect{}
		}
		t, err := spawnHawser(ctx, o, launch, flag)
		if err != nil {
			return targets, err
		}
		targets = append(targets, t)
		t.name, t.dialect, t.ownURL, t.subscribesOnly = "hawser/"+name, d, t.url, name == pusherDialectName
		if t.url, err = t.url.Parse(path); err != nil {
			return targets, err
		}
	}
	return targets, nil
}
