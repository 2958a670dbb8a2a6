package config

import (
	"embed"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"strings"
	"sync"

	"hawser/proto/support/channelrule"
)

// sectionSources holds the source files that declare the sections. The user documentation
// is extracted from their field comments, so it always matches the Go documentation.
//
//go:embed config.go acme.go applications.go outbox.go auth.go channel.go edge.go filter.go hooks.go nats.go region.go route.go webhook.go
var sectionSources embed.FS

// fieldDocs returns the documentation of each key as one paragraph, indexed by qualified type name
// and field name.
var fieldDocs = sync.OnceValue(func() map[string]map[string]string {
	docs := map[string]map[string]string{}
	files, err := fs.Glob(sectionSources, "*.go")
	if err != nil {
		panic(err) // the pattern is a constant
	}
	for _, name := range files {
		text, err := sectionSources.ReadFile(name)
		if err != nil {
			panic(err) // the file is embedded
		}
		addFieldDocs(docs, name, string(text))
	}
	addFieldDocs(docs, "rule.go", channelrule.Source)
	for _, s := range new(Config).Protocols() {
		addFieldDocs(docs, "section.go", s.Source())
	}
	return docs
})

// addFieldDocs adds the structs of a source file to docs.
func addFieldDocs(docs map[string]map[string]string, name, text string) {
	file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ParseComments)
	if err != nil {
		panic("config: the embedded " + name + " cannot be parsed: " + err.Error()) // the file has been compiled, so it is valid
	}
	ast.Inspect(file, func(n ast.Node) bool {
		if spec, ok := n.(*ast.TypeSpec); ok {
			if fields, ok := spec.Type.(*ast.StructType); ok {
				docs[file.Name.Name+"."+spec.Name.Name] = docsOf(fields)
			}
		}
		return true
	})
}

func docsOf(fields *ast.StructType) map[string]string {
	docs := map[string]string{}
	for _, field := range fields.Fields.List {
		for _, name := range field.Names {
			docs[name.Name] = keyDoc(name.Name, field.Doc.Text())
		}
	}
	return docs
}

// keyDoc removes the field name from the start of a comment. For example, "PongTimeout is
// how long …" becomes "How long …".
func keyDoc(name, comment string) string {
	text := strings.Join(strings.Fields(comment), " ")
	text = strings.TrimPrefix(text, name+" ")
	for _, verb := range []string{"is ", "are "} {
		text = strings.TrimPrefix(text, verb)
	}
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + text[1:]
}
