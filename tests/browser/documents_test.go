//go:build slow

package browser

import (
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// runEditorBackend runs statements after the backend of the shared-editor recipe, and returns their output.
func (n *recipeNode) runEditorBackend(t *testing.T, statements string) string {
	t.Helper()
	backend := harness.Substitute(t, recipeBlock(t, "shared-editor", "backend.mjs"),
		"127.0.0.1:8060", n.api,
		`readFileSync("secret", "utf8")`, strconv.Quote(harness.Secret))
	node := exec.Command(find(t, "node"), "--input-type=module")
	node.Stdin = strings.NewReader(bundleScript(t, backend+statements, "--platform=node"))
	return strings.TrimSpace(run(t, node))
}

// awaitValue waits until an expression has the given value.
func (tab *Tab) awaitValue(expression, want string) {
	t := tab.browser.t
	t.Helper()
	testkit.Eventually(t, tab.name+" has "+strconv.Quote(want), func() bool {
		var got string
		tab.evaluate(expression, &got)
		return got == want
	})
}

// TestEditorRecipeKeepsDocuments runs the page of the shared-editor recipe with two documents. The backend creates
// one and copies it to the other. A user then edits both across a reload while offline.
func TestEditorRecipeKeepsDocuments(t *testing.T) {
	t.Parallel()
	script := recipeBlock(t, "shared-editor", "editor.js") + `
		document.body.insertAdjacentHTML("beforeend", '<div id="second"></div><output id="status"></output>');
		window.editors = [editor, await openEditor("doc:2", document.querySelector("#second"), document.querySelector("#status"))];`
	n, network := startRecipeNode(t, "shared-editor", script, "doc:*"), newOutage(t)
	created := n.runEditorBackend(t, `
		const content = { type: "doc", content: [{ type: "paragraph", content: [{ type: "text", text: "Hello" }] }] };
		const results = await Promise.all([createDocument("doc:1", content), createDocument("doc:1", content)]);
		const copy = await exportDocument("doc:1");
		results.push(...(await Promise.all([importDocument("doc:2", copy), importDocument("doc:2", copy)])));
		console.log(results.sort().join(), (await tokenFor("ann", ["doc:1"], [])).split(".").length);`)
	if want := "false,false,true,true 3"; created != want {
		t.Fatalf("the backend printed %q, want %q", created, want)
	}
	const texts = `window.editors?.map((editor) => editor.getText()).join() ?? ""`
	check := func(tab *Tab, status, want string) {
		t.Helper()
		tab.awaitValue(texts, want)
		tab.Wait("#editor + output", status)
		tab.Wait("#status", status)
		tab.CheckProblems(networkProblem)
	}
	typeAt := func(tab *Tab, editor, position, text string) {
		tab.evaluate(`void editors[`+editor+`].chain().setTextSelection(`+position+`).run(), editors[`+
			editor+`].view.focus()`,
			nil)
		tab.Type(text)
	}
	ann, bob := openRecipe(t, n.site, "ann", network.forward(n.Edge)), openRecipe(t, n.site, "bob", n.Edge)
	check(ann, "Saved", "Hello,Hello")
	check(bob, "Saved", "Hello,Hello")

	network.begin()
	typeAt(ann, "0", "6", " ann")
	typeAt(bob, "0", "1", "bob ")
	ann.Reload()
	check(ann, "Offline", "Hello ann,Hello")
	typeAt(ann, "1", "6", " again")
	network.end()
	const merged = "bob Hello ann,Hello again"
	check(ann, "Saved", merged)
	check(bob, "Saved", merged)

	reader := openRecipe(t, n.site, "eve", n.Edge)
	check(reader, "Saved", merged)
	reader.Wait(`#editor [contenteditable="false"]`, "Hello")
	check(n.openAMonthLater(t, "bob", "doc:1"), "Saved", merged)
}

// TestEditorRecipeWithoutConnection starts a reader while offline, and closes a writer's second tab before it can save.
func TestEditorRecipeWithoutConnection(t *testing.T) {
	t.Parallel()
	script := recipeBlock(t, "shared-editor", "editor.js") + "Object.assign(window, { editor, Y, idb });"
	n, network := startRecipeNode(t, "shared-editor", script, "doc:*"), newOutage(t)
	n.runEditorBackend(t, `await createDocument("doc:1", { type: "doc", content: [{ type: "heading", attrs: { level: 1 }, content: [{ type: "text", text: "Title" }] }] });`)
	reader := openRecipe(t, n.site, "eve", network.forward(n.Edge))
	reader.Wait(".tiptap", "Title")
	reader.Wait("output", "Saved")
	ann, bob := openRecipe(t, n.site, "ann", network.forward(n.Edge)), openRecipe(t, n.site, "bob", n.Edge)
	ann.Wait(".tiptap", "Title")
	ann.Wait("output", "Saved")

	network.begin()
	reader.Reload()
	reader.Wait(`#editor [contenteditable="false"]`, "Title")
	ann.Wait("output", "Offline")
	// The second tab is a second document on the same local store.
	ann.evaluate(`void (async () => {
		const doc = new Y.Doc(), copy = await new idb.IndexeddbPersistence("doc:1", doc).whenSynced;
		doc.getXmlFragment("default").get(0).get(0).insert(0, "New ");
		await copy.set("flushed", 1);
		window.closedTab = "yes";
	})()`, nil)
	ann.awaitValue(`window.closedTab ?? ""`, "yes")
	network.end()
	bob.Wait(".tiptap", "New Title")
	reader.Wait(".tiptap", "New Title")
	reader.Wait("output", "Saved")
}

// TestEditorRecipeSwitchesDocuments closes a document with an unsaved edit. The edit must be saved
// without a change to the status line, which now belongs to the next document.
func TestEditorRecipeSwitchesDocuments(t *testing.T) {
	t.Parallel()
	script := harness.Substitute(t, recipeBlock(t, "shared-editor", "editor.js"), "return editor;",
		"window.provider = provider; return editor;")
	n := startRecipeNode(t, "shared-editor", script+"window.editor = editor;", "doc:*")
	ann := openRecipe(t, n.site, "ann", n.Edge)
	ann.Wait("output", "Saved")
	ann.evaluate(
		`editor.commands.insertContent("x"), editor.destroy(), document.querySelector("output").textContent = "Next"`,
		nil,
	)
	ann.awaitValue("String(provider.saved)", "true")
	ann.Wait("output", "Next")
}

// TestTiptapUniqueID adds an extension that waits for the provider's event to an editor whose document has
// already loaded.
func TestTiptapUniqueID(t *testing.T) {
	t.Parallel()
	script := `import UniqueID from "@tiptap/extension-unique-id";` +
		harness.Substitute(t, recipeBlock(t, "shared-editor", "editor.js"),
			"const editor = new Editor({ element, extensions: [",
			`await provider.ready; const editor = new Editor({ element, extensions: [UniqueID.configure({ types: ["paragraph"] }), `)
	n := startRecipeNode(t, "shared-editor", script, "doc:*")
	ann := openRecipe(t, n.site, "ann", n.Edge)
	ann.Wait("p[data-id]", "")
	ann.Wait("output", "Saved")
	ann.CheckProblems(networkProblem)
}

// TestLexical edits a document with Lexical's CollaborationPlugin, which connects and disconnects the
// provider by itself.
func TestLexical(t *testing.T) {
	t.Parallel()
	n := startRecipeNode(t, "shared-editor", harness.MustRead(t, "js/lexical.jsx"), "doc:*")
	ann, bob := openRecipe(t, n.site, "ann", n.Edge), openRecipe(t, n.site, "bob", n.Edge)
	const text = `document.querySelector("[contenteditable]")?.textContent ?? ""`
	ann.Wait("output", "connected")
	ann.Click("[contenteditable]")
	ann.Type("Hello")
	bob.awaitValue(text, "Hello")

	bob.Click("button")
	bob.Wait("output", "paused")
	bob.Press("[contenteditable]", "Control+End")
	bob.Type(" bob")
	bob.Click("button")
	ann.awaitValue(text, "Hello bob")
	ann.Reload()
	ann.awaitValue(text, "Hello bob")
	ann.CheckProblems(networkProblem)
	bob.CheckProblems(networkProblem)
}
