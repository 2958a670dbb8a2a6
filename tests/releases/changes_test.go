//go:build slow

package releases

// A change is a name of the previous release that has been removed on purpose, or whose properties have changed.
type change struct {
	list   string // a key of releaseLists, such as "configuration keys"
	name   string // as TestReleaseNames prints it; it includes the names below it, such as the flags of a command
	reason string // what users gain, or why no program notices
}

// changes lists the deliberate changes. CHANGELOG.md must have the upgrade step for each one that can
// break a program. Empty the list when harness.Previous changes.
var changes = []change{
	{"configuration keys", "edge.stream_secret", `with "optional", a URL from an access log could impersonate a user`},
	{"messages", "inquiry.proto ChangeAsk.revoke_until_ms", "a node that ignores the field keeps the token demand permanently"},
	{"messages", "broadcast.proto BroadcastBatch.dropped_tenants", "only regions that are now refused have read it"},
}

// changedNames returns the names in changes that belong to a list.
func changedNames(list string) (all []string) {
	for _, c := range changes {
		if c.list == list {
			all = append(all, c.name)
		}
	}
	return all
}
