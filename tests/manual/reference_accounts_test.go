//go:build slow

package manual

func init() {
	const cli = "edge/cmd/hawser/internal/cli."
	for page, entries := range map[string][]entry{
		"across-regions": {runBy("TestReferenceMessages", "shared: true")},
		"admin-api":      {runBy("TestReferenceAdministration", "ADMIN=", "/v1/events", "not_found")},
		"balancers":      {runBy("edge/balancer/xds.TestGRPC", "xds_servers")},
		"benchmarks": {
			validatedBy(cli+"TestReferenceCommands", "\nhawser ").every(),
			notExecutable("the commands start tests or long measurements", "\ngo ",
				"go test -tags slow -v -timeout 20m").every(),
		},
		"channels": {runBy("TestReferenceStreams", "answer:*")},
		"cluster":  {runBy("TestReferenceAdministration", "node weight")},
		"commands": {
			validatedBy(cli+"TestReferenceCommands", "```sh").every(),
			notExecutable("synopses and lists that are generated from the help", "```text").every(),
		},
		"configuration":  {runBy("TestReferenceStarter", "config starter")},
		"nats-backends":  {runBy("TestReferenceMessages", `"members"`, `"closed"`)},
		"outbox":         {runBy("edge/backend/pgoutbox.TestApplicationRole", "ROW LEVEL SECURITY")},
		"pusher":         {runBy("TestReferencePusherApps", "shop-key"), runBy("TestReferenceStreams", "cache-*")},
		"raw":            {runBy("TestReferenceMessageHook", "ocpp1.6")},
		"simulator":      {validatedBy("TestReferenceScenarios", "\nscenario ").every()},
		"state-channels": {runBy("TestReferenceMessages", "was cancelled")},
		"storage":        {runBy("TestReferenceStarter", "--save-settings")},
		"tenants": {runBy("TestReferencePusherApps", "acme-key"),
			validatedBy("TestReferenceTenantAdvice", "tenant match")},
		"upgrades": {validatedBy(cli+"TestRunbookCommands", "--batch")},
	} {
		account("reference/"+page+".md", entries...)
	}
}
