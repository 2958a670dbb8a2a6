//go:build slow

package install

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/edge/client/js"
)

// TestJavaScriptToolchains imports every entry point of the package with TypeScript's common
// module settings, with Node.js and with Jest.
func TestJavaScriptToolchains(t *testing.T) {
	required(t, "npm", "node")
	app := t.TempDir()
	if err := os.CopyFS(app, os.DirFS("testdata/toolchains")); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(app, "package.json"), `{"name": "app", "version": "1.0.0"}`)
	write(t, filepath.Join(app, "hawser.tgz"), string(js.Package()))
	const tsc = "npx tsc --strict --target es2020 --types react --skipLibCheck "
	for _, step := range []string{
		"npm install --no-audit --no-fund --ignore-scripts ./hawser.tgz typescript@5.9.3 jest@30.2.0 react@19.3.1 " +
			"@types/react@19.3.4 yjs@13.6.33 y-protocols@1.0.7",
		"cp entries.ts entries.mts",
		tsc + "--noEmit --module esnext --moduleResolution bundler entries.ts",
		tsc + "--noEmit --module node16 entries.ts entries.mts",
		tsc + "--module nodenext entries.ts entries.mts",
		tsc + "--module commonjs entries.ts",
		"node entries.mjs",
		"node entries.js",
		"node provider.cjs",
		"npx jest --no-watchman --cacheDirectory cache",
	} {
		run(t, app, environ(), strings.Fields(step)...)
	}
}
