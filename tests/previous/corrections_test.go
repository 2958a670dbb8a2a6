package previous

// A correction is a test of the previous release that must fail, because it expects a wrong result.
type correction struct {
	dir     string
	test    string // full name of the innermost test or subtest that fails
	message string // part of the failure's output
	reason  string // why the old result was wrong
}

// corrections lists the expected failures. Any other failure is a break, which must be repaired in
// the product. Empty the list when harness.Previous changes.
var corrections = []correction{
	{"tests/protocols", "TestProtocolDetails/health", "/up without its protocol: got 200",
		"deployment tools check /up by default, and took a healthy node without a Pusher app for a failed one"},
	{"tests/protocols", "TestRawPathHooks", "map[Origin:[device]] has status 400, want 403",
		"an origin that no browser can send was taken for a foreign page, which locked out native apps"},
	{"tests/protocols", "TestCentrifugoMigrationExample", "http_api.key: left out, because the value is a placeholder", publishedSecret},
	{"tests/manual", "TestAppExamples", "centrifugo.api_key is a placeholder", publishedSecret},
	{"tests/manual", "TestOperateNodes/tenants#07", "hooks.token is a placeholder", publishedSecret},
	{"tests/manual", "TestReferencePusherApps", `"secret": "a-long-random-secret"`, publishedSecret},
}

const publishedSecret = "a placeholder from the manual became a secret that anyone could guess"
