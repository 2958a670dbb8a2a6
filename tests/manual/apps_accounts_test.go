//go:build slow

package manual

// These entries cover the blocks in start and apps that the scenarios in js do not run.
func init() {
	const python = "edge/client/python/tests."
	for page, entries := range map[string][]entry{
		"start/quickstart.md": {runBy("tests/browser.TestQuickStart", "```html", "Bearer dev", "node drain")},
		// TestTutorialCode verifies that these blocks are part of the program that TestTutorial runs.
		"start/tutorial-go.md": {runBy("TestTutorial", "```go").every()},
		"start/tutorial-python.md": {
			runBy(python+"test_the_bot_answers", "/roll"),
			runBy(python+"test_nothing_is_missed", "done.json", "app.publish"),
			runBy(python+"test_the_token_is_good", "hmac.digest"),
		},
		"optional/centrifugo/proxies.md": {runBy("tests/protocols.TestCentrifugoProxyExample", "```yaml", "```js")},
		"apps/event-streams.md":          {runBy("tests/browser.TestEventSource", "function follow")},
		"optional/grpc-services/README.md": {
			runBy("tests/routes.TestTutorial", "shop.v1.Shop", "```json client", "```json server"),
		},
		"optional/pusher/laravel.md": {
			notExecutable("needs a Laravel application and packages from Packagist", "composer require",
				"Broadcast::channel", "toOthers"),
		},
		"optional/centrifugo/migrate.md": {runBy("tests/protocols.TestCentrifugoMigrationExample", "```yaml"),
			runBy("tests/outbox.TestCentrifugoTrigger", "```sql"), runBy("tests/balancers.TestPrefixRules", "```nginx")},
		"optional/pusher/migrate.md": {runBy("tests/balancers.TestPrefixRules", "```nginx")},
		"optional/centrifugo/README.md": {
			notExecutable("needs the Dart toolchain and a package from pub.dev", "```dart"),
		},
		"apps/nats.md": {runBy("tests/messaging.TestProtocolPermissions", "```conf"),
			runBy("tests/operate.TestNATSGuide", "token app", "config apply", "```json", "package main", "token keys")},
		"optional/outbox/README.md": {
			runBy("TestAppOutboxSchema", "```sh"),
			runBy("tests/outbox.TestManual", "```yaml", "GRANT USAGE", "BEGIN;", "outbox_failed"),
		},
		"optional/simulator/README.md": {runBy("tests/simulator.TestOwnApplication", "```go")},
		"apps/sdks.md": {runBy("tests/install.TestGoModule", "../hawser", "GOPRIVATE", "go get -tool"),
			validatedBy("tests/install.TestNPM", "```dockerfile")},
		"apps/state.md":    {runBy(python+"test_the_examples_of_the_manual_run", "```python").every()},
		"apps/testing.md":  {runBy("TestTestingPage", "```js\n")},
		"apps/webhooks.md": {runBy("TestWebhookReceiver", "```python")},

		"apps/recipes/database-page.md": {
			runBy("tests/browser.TestDatabaseRecipe", "# hawser.yml", "-- orders.sql", "// page.js", "-- demo.sql"),
		},
		"apps/recipes/live-board.md": {runBy("tests/browser.TestBoardRecipe", "// Board.jsx")},
		"apps/recipes/nextjs.md":     {runBy("tests/browser.TestNextJSRecipe", "cp -R", "npm install")},
		"apps/recipes/shared-editor.md": {
			runBy("tests/browser.TestEditorRecipe", "# hawser.yml", "// editor.js", "// backend.mjs"),
		},
		"apps/recipes/streamed-answer.md": {runBy("TestRecipes", "# demo.sh")},
	} {
		account(page, entries...)
	}
	for _, name := range []string{"notifications", "logout", "chat", "streamed-answer", "live-board"} {
		account("apps/recipes/"+name+".md", runBy("TestRecipes", "# hawser.yml", ".mjs\n", "```text").every())
	}
}
