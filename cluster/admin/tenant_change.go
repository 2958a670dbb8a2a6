package admin

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"hawser/cluster/admin/api"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	"hawser/cluster/tenants"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/mergepatch"
)

// tenantAudit is the audit log's record of new settings. It has no secrets.
type tenantAudit struct {
	Tenant   string           `json:"tenant"`
	Changed  []string         `json:"changed"` // the keys in the request, including those that it removes
	Settings tenants.Settings `json:"settings"`
}

func (s *Server) addTenant(c *call) (any, error) {
	var input struct {
		Name     string          `json:"name"`
		Settings json.RawMessage `json:"settings"`
	}
	err := c.decode(&input)
	c.detail = nil // the input contains secrets
	if err != nil {
		return nil, err
	}
	if len(input.Settings) == 0 || string(input.Settings) == "null" {
		input.Settings = []byte("{}")
	}
	settings, err := c.parseSettings(input.Name, input.Settings)
	if err != nil {
		return nil, err
	}
	c.refreshRegions()
	return c.changeTenant(input.Name, func(old *clusterv1.TenantRecord) (*clusterv1.Command, error) {
		if ring.IsRegistered(old) {
			old = nil // the state machine then reports the conflict
		}
		return s.putCommand(input.Name, settings, old)
	})
}

func (s *Server) putTenant(c *call) (any, error) {
	name := c.r.PathValue("tenant")
	body, settings, err := c.readSettings(name)
	if err != nil {
		return nil, err
	}
	var given struct{ Suspended *bool }
	_ = json.Unmarshal(body, &given) // readSettings has decoded the body
	if !ring.IsRegistered(ring.FindTenant(c.view.State.GetTenants(), name)) {
		c.refreshRegions()
	}
	return c.changeTenant(name, func(old *clusterv1.TenantRecord) (*clusterv1.Command, error) {
		if ring.IsRegistered(old) && given.Suspended == nil {
			stored := tenants.FromRecord(old)
			settings.Suspended, settings.Reason = stored.Suspended, stored.Reason
		}
		return s.putCommand(name, settings, old)
	})
}

func (s *Server) patchTenant(c *call) (any, error) {
	name := c.r.PathValue("tenant")
	patch, _, err := c.readSettings(name)
	if err != nil {
		return nil, err
	}
	return c.changeTenant(name, func(old *clusterv1.TenantRecord) (*clusterv1.Command, error) {
		document, err := patchRecord(name, old, patch)
		if err != nil {
			return nil, err
		}
		settings, err := tenants.ParseSettings(document)
		if err != nil {
			return nil, invalidSettings(err)
		}
		cmd, err := s.putCommand(name, settings, old)
		if revoke, _ := strconv.ParseBool(c.param(paramRevoke.name)); revoke && err == nil {
			cmd.GetPutTenant().Revoke = settingsOf(old).RemovedBy(settingsIn(cmd.GetPutTenant()))
		}
		return cmd, err
	})
}

func (s *Server) suspendTenant(c *call) (any, error) { return c.setSuspended(true) }

func (s *Server) resumeTenant(c *call) (any, error) { return c.setSuspended(false) }

// setSuspended does not validate the other settings, so that a tenant can be suspended even if
// they would be rejected today.
func (c *call) setSuspended(on bool) (any, error) {
	var note api.Note
	if err := c.decode(&note); err != nil {
		return nil, err
	}
	name := c.r.PathValue("tenant")
	if err := tenants.CheckReason(note.Reason); err != nil {
		return nil, api.Errorf(api.ReasonInvalid, "%v", err)
	}
	if !on {
		note.Reason = ""
	}
	patch, err := json.Marshal(map[string]any{"suspended": on, "reason": note.Reason})
	if err != nil {
		return nil, err
	}
	return c.changeTenant(name, func(old *clusterv1.TenantRecord) (*clusterv1.Command, error) {
		document, err := patchRecord(name, old, patch)
		if err != nil {
			return nil, err
		}
		if stored := tenants.FromRecord(old); stored.Suspended == on && stored.Reason == note.Reason {
			document = old.GetDocument()
		}
		return replaceCommand(old, document), nil
	})
}

func (s *Server) deleteTenant(c *call) (any, error) { return c.removeTenant(false) }

func (s *Server) purgeTenant(c *call) (any, error) { return c.removeTenant(true) }

func (c *call) removeTenant(purge bool) (any, error) {
	name := c.r.PathValue("tenant")
	c.refreshRegions()
	return c.changeTenant(name, func(old *clusterv1.TenantRecord) (*clusterv1.Command, error) {
		if purge && old.GetRemoved() {
			if err := c.s.checkPurge(old); err != nil {
				return nil, err
			}
		}
		if local := c.s.deps.Tenants; purge && old.GetRemoved() && local != nil && !c.dryRun() {
			if err := local.Release(c.r.Context(), name); err != nil {
				return nil, err
			}
		}
		return &clusterv1.Command{
			Body: &clusterv1.Command_RemoveTenant{RemoveTenant: &clusterv1.RemoveTenant{Name: name, Purge: purge}},
		}, nil
	})
}

// readSettings reads settings or a patch from the request body.
func (c *call) readSettings(name string) (body []byte, settings tenants.Settings, err error) {
	if body, err = io.ReadAll(c.r.Body); err == nil {
		settings, err = c.parseSettings(name, body)
	}
	return body, settings, err
}

// parseSettings decodes settings or a patch, and records them for the audit log.
func (c *call) parseSettings(name string, body []byte) (tenants.Settings, error) {
	if len(body) > 4*tenants.MaxSettingsBytes { // leaves room for indentation
		return tenants.Settings{}, settingsTooLarge(len(body))
	}
	var fields map[string]any
	if json.Unmarshal(body, &fields) != nil || fields == nil {
		return tenants.Settings{}, api.Errorf(api.ReasonBadRequest, "the settings must be a JSON object")
	}
	settings, err := tenants.ParseSettings(body)
	if err != nil {
		return settings, invalidSettings(err)
	}
	keys := dottedKeys("", fields)
	// Package json matches keys in any case, but a merge patch does not.
	i := slices.IndexFunc(keys, func(key string) bool { return key != strings.ToLower(key) || key == identityKey })
	if i >= 0 {
		return settings, api.Errorf(api.ReasonInvalid, "unknown setting %q", keys[i])
	}
	c.detail = tenantAudit{
		Tenant:   name[:min(len(name), ring.MaxKeyBytes)],
		Changed:  keys,
		Settings: settings.Redact(nil),
	}
	return settings, nil
}

// dottedKeys returns the sorted paths of the values in a JSON object.
func dottedKeys(prefix string, fields map[string]any) (keys []string) {
	for _, key := range slices.Sorted(maps.Keys(fields)) {
		if nested, ok := fields[key].(map[string]any); ok && len(nested) > 0 {
			keys = append(keys, dottedKeys(prefix+key+".", nested)...)
		} else {
			keys = append(keys, prefix+key)
		}
	}
	return keys
}

func patchRecord(name string, old *clusterv1.TenantRecord, patch []byte) ([]byte, error) {
	if !ring.IsRegistered(old) {
		return nil, tenantNotRegistered(name, old)
	}
	document, err := mergepatch.Apply(old.GetDocument(), patch)
	if err != nil {
		return nil, api.Errorf(api.ReasonBadRequest, "the patch is %v", err)
	}
	return document, nil
}

// putCommand validates settings and returns the command that stores them. The command
// registers a new tenant unless "old" is the record of a registered tenant.
func (s *Server) putCommand(
	name string,
	settings tenants.Settings,
	old *clusterv1.TenantRecord,
) (*clusterv1.Command, error) {
	var stored tenants.Settings
	if ring.IsRegistered(old) {
		stored = tenants.FromRecord(old).Settings
	}
	settings, err := settings.Unredact(stored, old.GetSalt())
	if err != nil {
		return nil, invalidSettings(err)
	}
	if err := settings.CheckPlaceholders(); err != nil {
		return nil, invalidSettings(err)
	}
	settings.Identity = stored.Identity
	if !ring.IsRegistered(old) {
		settings.Identity = s.chooseIdentity(name, old)
	}
	document := settings.Encode()
	if len(document) > tenants.MaxSettingsBytes {
		return nil, settingsTooLarge(len(document))
	}
	t := &tenants.Tenant{Name: name, Settings: settings}
	if err = t.Validate(); err == nil && s.deps.Tenants != nil {
		err = s.deps.Tenants.Check(t)
	}
	if err != nil {
		return nil, invalidSettings(err)
	}
	if !ring.IsRegistered(old) {
		salt, _ := hex.DecodeString(s.randomID(ring.TenantSaltBytes)) // the ID is valid hexadecimal
		return &clusterv1.Command{
			Body: &clusterv1.Command_PutTenant{
				PutTenant: &clusterv1.PutTenant{Name: name, Document: document, Create: true, Salt: salt},
			},
		}, nil
	}
	if bytes.Equal(document, stored.Encode()) {
		document = old.GetDocument() // the stored document may have another order of keys
	}
	return replaceCommand(old, document), nil
}

// replaceCommand returns a command that replaces a document unless the record has changed.
func replaceCommand(old *clusterv1.TenantRecord, document []byte) *clusterv1.Command {
	return &clusterv1.Command{
		IfModifyIndex: old.GetModifyIndex(),
		Body: &clusterv1.Command_PutTenant{
			PutTenant: &clusterv1.PutTenant{Name: old.GetName(), Document: document},
		},
	}
}

func invalidSettings(err error) error {
	return api.Errorf(api.ReasonInvalid, "%s", strings.ReplaceAll(err.Error(), "\n", "; "))
}

func settingsTooLarge(size int) error {
	return api.Errorf(api.ReasonTooLarge, "the settings are %d bytes long, but the maximum is %d",
		size, tenants.MaxSettingsBytes)
}

// changeTenant commits the command that "build" derives from a tenant's current record, and
// waits until the change is in effect.
func (c *call) changeTenant(
	name string,
	build func(old *clusterv1.TenantRecord) (*clusterv1.Command, error),
) (*api.TenantOutcome, error) {
	var result *api.TenantOutcome
	var old *clusterv1.TenantRecord
	err := c.withTenantLock(func() error {
		old = ring.FindTenant(c.view.State.GetTenants(), name)
		cmd, err := build(old)
		if err == nil {
			err = c.checkRevoked(cmd.GetPutTenant(), old)
		}
		if err != nil {
			return err
		}
		cmd.CommandSet = ring.TenantSet
		outcome, err := c.submitCommand(cmd)
		if err != nil {
			return err
		}
		if outcome.DryRun {
			state, _, _ := c.applyToState(c.view.State, cmd) // submitCommand has applied it without an error
			c.view = c.view.Next(state)
		} else if err := c.refreshView(placement.Stale); err != nil {
			return err
		}
		result = &api.TenantOutcome{Outcome: outcome.Outcome, DryRun: outcome.DryRun}
		describeEffect(result, name, old, c.view)
		result.Warnings = append(result.Warnings,
			c.s.findNewWarnings(old, ring.FindTenant(c.view.State.GetTenants(), name))...)
		return nil
	})
	if err != nil {
		return nil, err
	}
	result.Pending = c.distributeTenants()
	r := ring.FindTenant(c.view.State.GetTenants(), name)
	if r != nil {
		result.Tenant = c.s.describeTenant(r)
	}
	if registrationOf(r) != registrationOf(old) {
		c.announceToRegions()
	}
	isNew := r.GetCreatedMs() != old.GetCreatedMs() || r.GetRemoved() != old.GetRemoved()
	result.Warnings = append(result.Warnings, c.s.warnOfRegions(name, r, isNew)...)
	return result, nil
}

// withTenantLock runs f with a current view while no other request changes tenants. Concurrent
// patches of one tenant therefore do not conflict.
func (c *call) withTenantLock(f func() error) error {
	select {
	case c.s.tenantLock <- struct{}{}:
		defer func() { <-c.s.tenantLock }()
	case <-c.r.Context().Done():
		return api.Errorf(api.ReasonUnavailable, "too many changes to tenants are waiting; nothing was changed")
	}
	if err := c.refreshView(placement.Leader); err != nil {
		return err
	}
	return f()
}

// refreshView reads the state of this node's Raft member again.
func (c *call) refreshView(consistency placement.Consistency) error {
	v := c.s.deps.Voter()
	if v == nil {
		return errNotLeader
	}
	view, _, err := v.Group.Read(c.r.Context(), consistency)
	if err == nil {
		c.view = view
	}
	return err
}

// distributeTenants returns the nodes on which the committed changes are not in effect yet.
func (c *call) distributeTenants() []string {
	if c.s.deps.Tenants == nil || c.dryRun() {
		return []string{}
	}
	return append([]string{}, c.s.deps.Tenants.Distribute(c.r.Context())...)
}
