package settings

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/fabric/history"
	"hawser/cluster/settings"
	"hawser/cluster/tenants"
	"hawser/edge/node/config"
	"hawser/proto/support/fingerprint"
)

// contentsTimeout limits the search for data that a change affects. After it, any stream may have such data.
const contentsTimeout = 3 * time.Second

// limitsOfNewConnections lists the keys whose values a connection takes when it opens.
var limitsOfNewConnections = []string{
	"edge.max_message_bytes",
	"edge.max_frame_bytes",
	"edge.max_channels",
	"edge.rate_messages",
	"edge.rate_burst",
}

// describe records how the settings with the given text differ from the current ones, and warns of
// the effects that an operator may not expect.
func (c *change) describe(ctx context.Context, text string) {
	ctx, cancel := context.WithTimeout(ctx, contentsTimeout)
	defer cancel()
	c.outcome.Differences = c.compare(c.document.Text, text)
	next, _ := c.parse(text) // as in compare
	running := c.deps.Store.Current()
	c.outcome.Risks = running.WithSharedOf(next).Resolve().MoveWarnings(running,
		func(from history.Class, pattern string) bool { return c.deps.MayStore(ctx, from, pattern) })
	if keys := c.findReturning(next); len(keys) > 0 {
		c.outcome.Risks = append(c.outcome.Risks,
			"keys or secrets that an earlier change removed become valid again: "+strings.Join(keys, ", "))
	}
	for _, risk := range c.outcome.Risks {
		c.warn("%s", risk)
	}
	isUnaffected := func(key string) bool { return !slices.Contains(limitsOfNewConnections, key) }
	if keys := slices.DeleteFunc(keysOf(c.outcome.Differences), isUnaffected); len(keys) > 0 {
		c.warn("open connections keep their old values of %s until they reconnect", strings.Join(keys, ", "))
	}
	if !c.request.Revoke && slices.ContainsFunc(c.current.RemovedBy(next), config.AdmitsClients) {
		c.warn("connections that logged in with a removed key stay open; if the key has leaked, " +
			`apply the settings with "revoke"`)
	}
}

// findReturning returns the keys in which "next" has a credential that an earlier change removed. An
// outdated file is the likely cause.
func (c *change) findReturning(next config.Config) []string {
	added, current, returning := next.Credentials(), c.current.Credentials(), map[string]bool{}
	maps.DeleteFunc(added, func(credential, _ string) bool { return current[credential] != "" })
	for i := 0; i < len(c.history.Versions) && len(added) > 0; i++ {
		old, _ := config.ParseShared(c.history.Versions[i].Text, nil)
		for credential := range old.Credentials() {
			if key, returns := added[credential]; returns {
				returning[key] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(returning))
}

// revoke returns the revocations of the new version, which has the given text. If the text is
// unchanged, it revokes what the last change removed, so that a forgotten --revoke can be added later.
func (c *change) revoke(text string) []settings.Revocation {
	before, versions := c.current, c.history.Versions
	if n := len(versions); n > 1 && text == c.document.Text && versions[n-2].IsStored {
		before, _ = c.parse(versions[n-2].Text) // as in compare
	}
	next, _ := c.parse(text)
	if len(before.RemovedBy(next)) == 0 {
		c.warn("no credential is revoked, because the change removes none; a secret that moves to another key, " +
			"such as auth.hmac_previous, stays valid")
	}
	next.Revoked = c.history.Current().Revoked
	removed := before.RemovedBy(next)
	c.outcome.Revoked = revokedKeys(removed)
	return slices.Concat(next.Revoked, removed)
}

// checkRevoked returns an error if the text adds a revoked credential. Only the leader has the list of the
// tenants, and knows which credentials are new.
func (c *change) checkRevoked(text string) error {
	next, _ := config.ParseShared(text, nil) // as in compare
	if key := next.FindAdded(c.current, fingerprint.Set(tenants.RevokedIn(c.state))); key != "" {
		return api.Errorf(api.ReasonInvalid, "nothing was changed, because %s has a credential that was revoked and "+
			"can never be used again; the settings are probably outdated, so compare them with hawser config show", key)
	}
	return nil
}

// checkPlaceholders returns an error if a secret in the text is a placeholder.
func checkPlaceholders(text string) error {
	next, _ := config.ParseShared(text, nil) // as in compare
	if found := next.Placeholders(); len(found) > 0 {
		return api.Errorf(api.ReasonInvalid, "nothing was changed, because %s", found[0])
	}
	return nil
}

func revokedKeys(all []settings.Revocation) (keys []string) {
	for _, r := range all {
		keys = append(keys, r.Key)
	}
	return slices.Compact(keys) // they are in the order of the configuration
}
