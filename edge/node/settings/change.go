package settings

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	"hawser/cluster/settings"
	"hawser/edge/node/config"
	clusterv1 "hawser/proto/cluster/v1"
)

// change holds the state of one request on the leader.
type change struct {
	*Service
	request admin.SettingsChange
	// rereadsFiles makes a request to use the files add a version even if they are in use.
	rereadsFiles bool

	outcome  *api.SettingsOutcome
	own      config.Config    // what the leader's own sources yield
	state    *clusterv1.State // updated after each command
	history  settings.History
	document settings.Document // the current settings
	current  config.Config     // the same, parsed
}

// Change implements admin.Settings.
func (s *Service) Change(ctx context.Context, r admin.SettingsChange) (*api.SettingsOutcome, error) {
	return (&change{Service: s, request: r}).run(ctx)
}

func (c *change) run(ctx context.Context) (*api.SettingsOutcome, error) {
	c.outcome, c.own = &api.SettingsOutcome{Outcome: "ok", DryRun: c.request.DryRun}, c.deps.Store.own()
	if err := c.store(ctx); err != nil {
		return nil, err
	}
	if !c.request.DryRun && c.outcome.Version > 0 {
		all := c.callAll(ctx, c.state, awaitCall, c.feed.HeaderOf(c.state))
		c.outcome.Nodes, c.outcome.Away, c.outcome.Pending = all.accepted, all.away, all.failed
	}
	return c.outcome, nil
}

// store validates and commits the change, while no other request does so.
func (c *change) store(ctx context.Context) error {
	select {
	case c.changing <- struct{}{}:
		defer func() { <-c.changing }()
	case <-time.After(stepTimeout):
		return api.Errorf(api.ReasonUnavailable,
			"another change to the settings is still in progress; nothing was changed")
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if err := c.readCurrent(ctx); err != nil {
		return err
	}
	if c.describeEarlierAttempt() {
		return nil
	}
	now := c.history.Current()
	if want := c.request.IfVersion; want != nil && *want != now.Number {
		return api.Errorf(api.ReasonPreconditionFailed, "the settings have version %d, not %d; nothing was changed",
			now.Number, *want)
	}
	v, d, err := c.target()
	if err != nil {
		return err
	}
	v.Revoked = now.Revoked
	if c.request.Revoke {
		v.Revoked = c.revoke(d.Text)
	}
	if v.IsStored == now.IsStored && d.Text == now.Text && len(c.outcome.Revoked) == 0 && !c.rereadsFiles {
		c.outcome.Outcome = "unchanged"
		return nil
	}
	if err := cmp.Or(c.checkRevoked(d.Text), checkPlaceholders(d.Text)); err != nil {
		return err
	}
	if v.IsStored {
		c.describe(ctx, d.Text)
	}
	plan, err := c.plan(v, d)
	if err == nil {
		err = c.validate(ctx, plan)
	}
	if err == nil && !v.IsStored {
		plan, err = c.plan(v, d) // only the nodes' responses have shown what changes
	}
	if err != nil || c.request.DryRun {
		return err
	}
	return c.commit(ctx, plan)
}

func (c *change) readState(ctx context.Context, consistency placement.Consistency) error {
	if c.deps.Member.Group == nil {
		return placement.ErrNoLeader
	}
	view, _, err := c.deps.Member.Group.Read(ctx, consistency)
	if err == nil {
		c.state = view.State
	}
	return err
}

func (c *change) readCurrent(ctx context.Context) (err error) {
	if err = c.readState(ctx, placement.Linearizable); err != nil {
		return err
	}
	if c.history, err = settings.Read(c.state.GetSettings()); err != nil {
		return err
	}
	c.outcome.Version = c.history.Current().Number
	if c.document, err = c.documentOf(c.history, c.history.Current()); err != nil {
		return err
	}
	c.current, err = c.parse(c.document.Text)
	return err
}

// parse returns the settings that the nodes have with a document's text.
func (c *change) parse(text string) (config.Config, error) {
	parsed, err := config.ParseShared(text, nil)
	return parsed.WithDevDefaults(c.own), err
}

// describeEarlierAttempt reports whether the request has already been committed, for example by a
// leader that failed before it could respond.
func (c *change) describeEarlierAttempt() bool {
	versions := c.history.Versions
	i := slices.IndexFunc(versions, func(v settings.Version) bool {
		return v.Request != "" && v.Request == c.request.Request
	})
	if i > 0 && versions[i].IsStored && versions[i-1].IsStored {
		c.outcome.Differences = c.compare(versions[i-1].Text, versions[i].Text)
		c.outcome.Revoked = revokedKeys(versions[i].Revoked[len(versions[i-1].Revoked):])
	}
	return i >= 0
}

// target returns the version that the request asks for.
func (c *change) target() (v settings.Version, d settings.Document, err error) {
	r := c.request
	v = settings.Version{Author: r.Author, Time: time.Now().UTC(), Reason: r.Reason, Request: r.Request}
	switch {
	case r.UseFiles:
		v.Reason = cmp.Or(v.Reason, "return to the nodes' files")
	case r.Rollback && r.To == 0 && len(c.history.Versions) < 2:
		err = api.Errorf(api.ReasonNotFound, "the cluster has no earlier version of the settings")
	case r.Rollback:
		var old settings.Version
		if old, err = findVersion(c.history, cmp.Or(r.To, c.history.Current().Number-1)); err == nil {
			v.IsStored, v.Reason = old.IsStored, cmp.Or(v.Reason, fmt.Sprint("rollback to version ", old.Number))
			d, err = c.history.Open(old)
		}
	default:
		v.IsStored = true
		if d, err = c.parseRequest(); err != nil {
			err = api.Errorf(api.ReasonInvalid, "%s", strings.ReplaceAll(err.Error(), "\n", "; "))
		}
	}
	return v, d, err
}

// parseRequest completes the text of the request with the secrets and files that the cluster has.
func (c *change) parseRequest() (settings.Document, error) {
	next, err := config.ParseEdited(c.request.Text, c.unredactorOf(c.current))
	if err != nil {
		return settings.Document{}, err
	}
	if next.HasDefaultRules() && dropsRules(c.current, next.WithDevDefaults(c.own)) {
		return settings.Document{}, errors.New("nothing was changed, because the file has no channel rules, " +
			"so the default rule would replace the current ones; " +
			"the file must have all shared settings, so start from the output of hawser config show")
	}
	// Only the nodes need to know the resume secret.
	next.Auth.ResumeSecret = cmp.Or(next.Auth.ResumeSecret, c.current.Auth.ResumeSecret)
	next, err = next.WithFiles(func(name string) ([]byte, bool) {
		for _, files := range []map[string][]byte{c.request.Files, c.document.Files} {
			if data, found := files[name]; found {
				return data, true
			}
		}
		data, err := c.history.ReadFile(name)
		return data, err == nil
	})
	if err != nil {
		return settings.Document{}, err
	}
	return next.Document()
}

// dropsRules reports whether the rules of "next" have a different effect from the configured rules of "current".
func dropsRules(current, next config.Config) bool {
	return !current.HasDefaultRules() && !slices.EqualFunc(current.Rules(), next.Rules(),
		func(a, b config.ChannelRule) bool {
			b.IsDefault = false
			return a == b
		})
}

func (c *change) warn(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(c.outcome.Warnings, text) {
		c.outcome.Warnings = append(c.outcome.Warnings, text)
	}
}

// plan adds the version to the history. If the cluster leaves its files, their settings become a
// version too, so that a rollback can return to them.
func (c *change) plan(v settings.Version, d settings.Document) (plan *settings.Plan, err error) {
	v.Changed = keysOf(c.outcome.Differences)
	plan = settings.NewPlan(c.history)
	if v.IsStored && !c.history.Current().IsStored && len(v.Changed) > 0 {
		err = plan.Add(settings.Version{
			Author:   v.Author,
			Time:     v.Time,
			Reason:   "imported from the files of " + c.env.Node,
			IsStored: true,
			Revoked:  c.history.Current().Revoked,
		}, c.document)
	}
	if err == nil {
		err = plan.Add(v, d)
	}
	if err != nil {
		return nil, api.Errorf(api.ReasonTooLarge, "%v", err)
	}
	return plan, nil
}

// compare returns the differences between the texts of two documents.
func (c *change) compare(before, after string) (all []api.SettingsDifference) {
	from, _ := c.parse(before) // the texts are results of Config.Document
	to, _ := c.parse(after)
	for _, d := range from.Differences(to, c.redactorOf(c.current)) {
		all = append(all, api.SettingsDifference(d))
	}
	return all
}

func keysOf(differences []api.SettingsDifference) (keys []string) {
	for _, d := range differences {
		keys = append(keys, d.Key)
	}
	return keys
}

// validate has every running node check the planned version.
func (c *change) validate(ctx context.Context, plan *settings.Plan) error {
	proposal := c.feed.HeaderOf(c.state)
	proposal.Tenants = plan.Added()
	all := c.callAll(ctx, c.state, checkCall, proposal)
	if len(all.failed) > 0 {
		return refusalOf(all)
	}
	c.outcome.Nodes, c.outcome.Away = all.accepted, all.away
	own, usesFiles := all.reports[c.env.Node].GetFromFiles(), !plan.Result().Current().IsStored
	for _, id := range all.accepted {
		for _, text := range all.reports[id].GetWarnings() {
			c.warn("%s", text)
		}
		other := all.reports[id].GetFromFiles()
		if other == own || other == "" {
			continue
		}
		keys := strings.Join(keysOf(c.compare(own, other)), ", ")
		if usesFiles {
			return api.Errorf(api.ReasonConflict, "nothing was changed, because the files of %s and %s differ in %s",
				c.env.Node, id, keys)
		}
		c.warn("the differences are those for %s; the files of %s have other values of %s, which are also replaced",
			c.env.Node, id, keys)
	}
	if usesFiles {
		c.describe(ctx, own)
		c.warn("with this version, each node takes the shared settings from its own files")
	}
	return nil
}

// refusalOf states each problem once, after the nodes that have it.
func refusalOf(all responses) error {
	reason, nodes := api.ReasonConflict, map[string][]string{}
	var problems []string
	for _, n := range all.failed {
		if all.reports[n.Node] != nil {
			reason = api.ReasonInvalid
		}
		nodes[n.Problem] = append(nodes[n.Problem], n.Node)
		if len(nodes[n.Problem]) == 1 {
			problems = append(problems, n.Problem)
		}
	}
	for i, problem := range problems {
		problems[i] = strings.Join(nodes[problem], ", ") + ": " + problem
	}
	return api.Errorf(reason, "nothing was changed; %s", strings.Join(problems, "; "))
}

func (c *change) commit(ctx context.Context, plan *settings.Plan) error {
	hash := c.state.GetSettingsHash()
	for _, step := range plan.Commands() {
		step.IfHash = hash
		err := c.propose(ctx, &clusterv1.Command{
			CommandSet: ring.RevocationSet, // a version may list revoked credentials
			Body:       &clusterv1.Command_ChangeSettings{ChangeSettings: step},
		})
		if err != nil {
			return err
		}
		hash = c.state.GetSettingsHash()
	}
	c.outcome.Version = plan.Result().Current().Number
	return nil
}

// propose commits a command, and reads the resulting state.
func (c *change) propose(ctx context.Context, cmd *clusterv1.Command) error {
	cmd.Actor = c.request.Author
	result, err := c.deps.Member.Group.Propose(ctx, cmd)
	if err != nil {
		return err
	}
	if !ring.IsDone(result) {
		return api.Errorf(api.ReasonConflict, "nothing was changed: %s", result.GetMessage())
	}
	return c.readState(ctx, placement.Stale)
}
