package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/embedded"
	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/streams"
	"hawser/proto/support/bytesize"
)

// An inventory describes the storage of the embedded server, or of the account on external servers.
type inventory struct {
	streams      map[string]reservation // by name
	file, memory int64                  // the limits; not positive if there is none
	servers      int                    // 0 if the number is unknown
}

type reservation struct {
	bytes                 int64
	isInMemory, isRetired bool
}

var errNoJetStream = errors.New("rules with history or state need JetStream, which is not enabled in NATS")

// A Site describes where a node's streams are stored.
type Site struct {
	Endpoint *bus.Endpoint
	History  *history.History // nil if there is no JetStream
	// Embedded returns the reservations of an embedded server, which may be incomplete, and the number of
	// servers. It is nil if NATS is external.
	Embedded        func(context.Context) (embedded.Reservations, int)
	JetStreamDomain string
}

// CheckClasses returns an error if the streams of the next classes could not be created or updated. It has
// no effect. If NATS does not respond before ctx ends, it checks only what this node knows.
func CheckClasses(ctx context.Context, site Site, current, next history.Classes) error {
	changed := slices.DeleteFunc(slices.Clone(next), func(c history.Class) bool {
		return !c.HasStream() || slices.Contains(current, c)
	})
	if len(changed) == 0 {
		return nil
	}
	have, err := site.takeInventory(ctx)
	if err != nil {
		return err
	}
	growth := map[bool]int64{} // by reservation.isInMemory
	for _, c := range changed {
		name := c.StreamName(site.Endpoint.Prefix)
		r, exists := have.streams[name]
		i := slices.IndexFunc(current, func(old history.Class) bool {
			return old.HasStream() && old.StreamName(site.Endpoint.Prefix) == name
		})
		switch {
		case i >= 0 && current[i].Pattern != c.Pattern:
			return fmt.Errorf(
				"the rules for %q and %q have the same stream name %s; remove the old rule in a separate change",
				current[i].Pattern, c.Pattern, name)
		case exists && r.isInMemory != c.IsInMemory(), i >= 0 && current[i].IsInMemory() != c.IsInMemory():
			return fmt.Errorf("the rule for %q changes the storage type of stream %s, which JetStream cannot do; "+
				"use another pattern, or remove the rule and delete the stream first", c.Pattern, name)
		case have.servers > 0 && c.Replicas > have.servers:
			return fmt.Errorf("the rule for %q needs %d replicas, but the number of NATS servers is %d",
				c.Pattern, c.Replicas, have.servers)
		case exists || i < 0: // otherwise, only other servers store the stream
			growth[c.IsInMemory()] += c.MaxBytes() - r.bytes
		}
	}
	fileKey, memoryKey := "nats.max_store", "nats.max_memory"
	if site.Embedded == nil {
		fileKey, memoryKey = "the file storage limit of the NATS account", "the memory limit of the NATS account"
	}
	return errors.Join(have.checkRoom(false, growth[false], have.file, fileKey),
		have.checkRoom(true, growth[true], have.memory, memoryKey))
}

// checkRoom returns an error if the reservations of one storage type cannot grow by the given number of bytes.
func (v inventory) checkRoom(isInMemory bool, growth, limit int64, key string) error {
	var reserved, ofTenants int64
	var retired []string
	for name, r := range v.streams {
		if r.isInMemory != isInMemory {
			continue
		}
		reserved += r.bytes
		if history.TenantOfStream(name) != "" {
			ofTenants += r.bytes
		} else if r.isRetired {
			retired = append(retired, name)
		}
	}
	if growth <= 0 || limit <= 0 || reserved+growth <= limit {
		return nil
	}
	text := fmt.Sprintf("the channel rules need %s of additional storage, but %s is %s and streams already reserve %s",
		bytesize.Size(growth), key, bytesize.Size(limit), bytesize.Size(reserved))
	if ofTenants > 0 {
		text += fmt.Sprintf(", including %s for tenants", bytesize.Size(ofTenants))
	}
	slices.Sort(retired)
	if len(retired) > 0 {
		text += "; these streams of removed rules still reserve what they store, " +
			"and \"hawser channel retired delete\" deletes them: " + strings.Join(retired, ", ")
	}
	return errors.New(text)
}

// takeInventory fails only if there is no JetStream. The result is incomplete if NATS does not respond.
func (site Site) takeInventory(ctx context.Context) (inventory, error) {
	v := inventory{streams: map[string]reservation{}}
	if site.History == nil {
		return v, errNoJetStream
	}
	add := func(name string, subjects []string, bytes int64, isInMemory bool) {
		v.streams[name] = reservation{
			max(bytes, 0),
			isInMemory,
			slices.Contains(subjects, history.RetiredSubject(site.Endpoint.Prefix, name)),
		}
	}
	if c := site.Endpoint.Control.Connection; c.IsConnected() && c.ConnectedClusterName() == "" {
		v.servers = 1
	}
	if site.Embedded == nil {
		api, err := streams.NewJetStream(site.Endpoint.Control.Connection, site.JetStreamDomain)
		if err != nil {
			return v, err
		}
		if account, err := api.AccountInfo(ctx); err == nil {
			v.file, v.memory = account.Limits.MaxStore, account.Limits.MaxMemory
		} else if streams.IsDisabled(err) && len(site.History.All()) == 0 {
			return v, errNoJetStream
		}
		for s := range api.ListStreams(ctx).Info() {
			add(s.Config.Name, s.Config.Subjects, s.Config.MaxBytes, s.Config.Storage == jetstream.MemoryStorage)
		}
		return v, nil
	}
	stored, servers := site.Embedded(ctx)
	v.file, v.memory, v.servers = stored.MaxStore, stored.MaxMemory, max(v.servers, servers)
	for _, s := range stored.Streams {
		add(s.Stream, s.Subjects, s.Bytes, s.IsInMemory)
	}
	return v, nil
}
