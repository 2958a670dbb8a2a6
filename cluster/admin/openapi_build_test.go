package admin

import (
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/cluster/tenants"
)

// object is a JSON object. Package encoding/json sorts its keys, so the output is
// deterministic.
type object = map[string]any

// builder generates the OpenAPI document from the route table. The comments on the Go types
// become the descriptions.
type builder struct {
	t       *testing.T
	docs    map[string]string // comments, keyed by "package.Type" or "package.Type.Field"
	schemas object
}

// settingsPrefix distinguishes the schemas of package tenants from those of package api.
const settingsPrefix = "Tenant"

// buildDocument returns the expected contents of openapi.json.
func buildDocument(t *testing.T) []byte {
	t.Helper()
	b := &builder{t: t, docs: map[string]string{}, schemas: object{}}
	b.readDocs("api")
	b.readDocs("../ring")
	b.readDocs("../tenants")
	document := object{
		"openapi": "3.1.0",
		"info": object{"title": "hawser admin", "version": "1",
			"description": "The API for managing a hawser cluster. Any node accepts any request and forwards it to the leader if necessary. Commands accept an Idempotency-Key header for safe retries, and an If-Match header with a modify_index for conditional changes. All errors have the same format and a reason from the x-reasons table."},
		"servers":    []any{object{"url": "/"}},
		"security":   []any{object{"bearer": []any{}}, object{"certificate": []any{}}},
		"paths":      b.paths(),
		"x-reasons":  reasonsOf(),
		"components": b.components(),
	}
	text, err := json.MarshalIndent(document, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	return append(text, '\n')
}

func reasonsOf() []any {
	var rows []any
	for _, r := range api.Reasons {
		rows = append(rows, object{"reason": r.Reason, "status": r.Status, "temporary": r.Temporary, "description": r.Sentence})
	}
	return rows
}

func (b *builder) components() object {
	b.schema(reflect.TypeFor[api.Failure]())
	b.schema(reflect.TypeFor[api.Event]())
	b.schema(reflect.TypeFor[api.TraceEvent]())
	for _, data := range []any{api.RingEvent{}, api.NodeRef{}, api.FrozenEvent{}, api.LeaderEvent{}, api.HealthEvent{}} {
		b.schema(reflect.TypeOf(data))
	}
	return object{
		"schemas": b.schemas,
		"securitySchemes": object{
			"bearer":      object{"type": "http", "scheme": "bearer", "description": "A token listed in admin.tokens, with the viewer, operator or admin role."},
			"certificate": object{"type": "mutualTLS", "description": "A client certificate that matches an entry in admin.certificates."},
		},
	}
}

func (b *builder) paths() object {
	paths := object{}
	for _, o := range operationTable() {
		if paths[o.path] == nil {
			paths[o.path] = object{}
		}
		paths[o.path].(object)[strings.ToLower(o.method)] = b.operation(&o)
	}
	return paths
}

func (b *builder) operation(o *operation) object {
	out := object{"operationId": o.id, "tags": []any{o.tag}, "summary": o.summary, "x-role": o.role.String(), "responses": b.responses(o)}
	if o.role == access.None {
		out["security"] = []any{object{}}
	}
	if parameters := b.parameters(o); len(parameters) > 0 {
		out["parameters"] = parameters
	}
	if o.input != nil {
		out["requestBody"] = object{"content": object{"application/json": object{"schema": b.schema(reflect.TypeOf(o.input))}}}
	}
	if o.inputMedia != "" {
		out["requestBody"] = object{"required": true, "content": object{o.inputMedia: object{"schema": object{"type": "string", "format": "binary"}}}}
	}
	return out
}

var pathParameterText = map[string]string{
	"id":      "The ID of the node, session or join token, or the name of the webhook.",
	"tenant":  "The name of the tenant.",
	"region":  "The name of the linked region.",
	"stream":  "The name of the retired stream.",
	"channel": `The channel name, percent-encoded. Write the names ".", ".." and "/" with a leading "*".`,
}

var pathParameter = regexp.MustCompile(`\{(\w+)\}`)

func (b *builder) parameters(o *operation) []any {
	var all []any
	for _, m := range pathParameter.FindAllStringSubmatch(o.path, -1) {
		all = append(all, object{"name": m[1], "in": "path", "required": true, "schema": object{"type": "string"}, "description": pathParameterText[m[1]]})
	}
	for _, p := range o.allParameters() {
		schema := object{"type": p.kind}
		if p.kind == "duration" {
			schema["type"] = "string"
		}
		if p.kind == "integer" {
			schema["minimum"] = 0
		}
		if p.enum != nil {
			schema["enum"] = p.enum
		}
		all = append(all, object{"name": p.name, "in": "query", "required": p.required, "schema": schema, "description": p.text})
	}
	if o.command {
		all = append(all, header("Idempotency-Key", "A unique key of at most 255 bytes. Repeating a request with the same key returns the original result. The cluster stores the last 1024 results."),
			header("If-Match", "Apply the change only if this modify_index is still current. For a change to a node or a tenant, use the index of that node or tenant. Otherwise, use the index of the cluster state."),
			header(headerCluster, "The ID of the intended cluster. Any other cluster rejects the change."))
	}
	if o.isWrite() {
		all = append(all, header(headerDeadline, "The Unix time in milliseconds after which the request is refused."))
	}
	if o.id == "getEvents" {
		all = append(all, header("Last-Event-ID", "The ID of the last event that the client received."))
	}
	return all
}

func header(name, text string) object {
	return object{"name": name, "in": "header", "required": false, "schema": object{"type": "string"}, "description": text}
}

func (b *builder) responses(o *operation) object {
	content := object{}
	if o.output != nil {
		content["application/json"] = object{"schema": b.schema(reflect.TypeOf(o.output))}
	}
	switch o.media {
	case "":
	case "text/event-stream":
		content[o.media] = object{"schema": object{"type": "string", "description": "Server-sent events, each with a JSON object as its data."}}
	default:
		content[o.media] = object{"schema": object{"type": "string", "format": "binary"}}
	}
	responses := object{"200": object{"description": "The request succeeded.", "content": content}}
	for _, status := range statusesOf(o) {
		responses[strconv.Itoa(status)] = b.failure(status)
	}
	return responses
}

// statusesOf returns the error statuses that the operation can return.
func statusesOf(o *operation) []int {
	statuses := []int{400, 403, 500}
	if o.tag == "sessions" || o.tag == "channels" || o.tag == "webhooks" {
		statuses = append(statuses, 404, 501, 503)
	}
	if o.role > access.None || o.tag == "join" {
		statuses = append(statuses, 401)
	}
	if o.place != here || o.id == "restartNode" { // a restart is forwarded to the target node
		statuses = append(statuses, 404, 421, 502, 503, 504)
	}
	if o.method != "GET" {
		statuses = append(statuses, 409, 413, 415)
	}
	if o.command || o.dry {
		statuses = append(statuses, 412, 501)
	}
	if o.tag == "raft" || o.tag == "tenants" || o.tag == "settings" || o.id == "getTicketKeys" {
		statuses = append(statuses, 501)
	}
	if slices.Contains([]string{"getRing", "getEvents", "join", "enroll", "checkPorts", "simulate", "getAutopsy", "auditJournal", "getLosses"}, o.id) {
		statuses = append(statuses, 429)
	}
	if o.tag == "backup" {
		statuses = append(statuses, 429, 501)
	}
	slices.Sort(statuses)
	return slices.Compact(statuses)
}

func (b *builder) failure(status int) object {
	var texts []string
	for _, r := range api.Reasons {
		if r.Status == status {
			texts = append(texts, fmt.Sprintf("%s: %s", r.Reason, r.Sentence))
		}
	}
	return object{"description": strings.Join(texts, " "), "content": object{"application/json": object{"schema": b.schema(reflect.TypeFor[api.Failure]())}}}
}

// schema returns the JSON Schema of a type. Structs are added to the document's components.
func (b *builder) schema(t reflect.Type) object {
	switch {
	case t == reflect.TypeFor[time.Time]():
		return object{"type": "string", "format": "date-time"}
	case t == reflect.TypeFor[json.RawMessage]():
		return object{}
	case t == reflect.TypeFor[[]byte]():
		return object{"type": "string", "contentEncoding": "base64"}
	case t == reflect.TypeFor[api.TenantSettings]():
		return b.schema(reflect.TypeFor[tenants.Settings]())
	}
	switch t.Kind() {
	case reflect.Pointer:
		return b.schema(t.Elem())
	case reflect.String:
		return object{"type": "string"}
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.Float64:
		return object{"type": "number"}
	case reflect.Int, reflect.Int64:
		return object{"type": "integer"}
	case reflect.Uint32:
		return object{"type": "integer", "minimum": 0, "maximum": math.MaxUint32}
	case reflect.Uint64:
		return object{"type": "integer", "minimum": 0}
	case reflect.Slice:
		return object{"type": "array", "items": b.schema(t.Elem())}
	case reflect.Map:
		return object{"type": "object", "additionalProperties": b.schema(t.Elem())}
	case reflect.Struct:
		return b.structure(t)
	}
	b.t.Fatalf("%v has no schema: teach the builder", t)
	return nil
}

func (b *builder) structure(t reflect.Type) object {
	id, isSetting := t.Name(), t.PkgPath() == reflect.TypeFor[tenants.Settings]().PkgPath()
	if isSetting {
		id = settingsPrefix + id
	}
	ref := object{"$ref": "#/components/schemas/" + id}
	if b.schemas[id] != nil {
		return ref
	}
	schema := object{"type": "object", "description": b.doc(t.String())}
	b.schemas[id] = schema
	properties, required := object{}, []string{}
	for i := range t.NumField() {
		f := t.Field(i)
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "-" {
			continue
		}
		property := b.schema(f.Type)
		property["description"] = b.doc(t.String() + "." + f.Name)
		if enum := f.Tag.Get("enum"); enum != "" {
			property["enum"] = strings.Split(enum, ",")
		}
		properties[name] = property
		if options == "" && !isSetting && f.Tag.Get("optional") == "" {
			required = append(required, name)
		}
	}
	schema["properties"] = properties
	if len(required) > 0 {
		schema["required"] = required
	}
	return ref
}

func (b *builder) doc(name string) string {
	if b.docs[name] == "" {
		b.t.Errorf("%s has no comment: the document wants one", name)
	}
	return b.docs[name]
}

// readDocs reads the comments of the types of a package.
func (b *builder) readDocs(dir string) {
	names, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil || len(names) == 0 {
		b.t.Fatalf("%s: no Go files (%v)", dir, err)
	}
	files := token.NewFileSet()
	for _, name := range names {
		text, err := os.ReadFile(name)
		if err != nil {
			b.t.Fatal(err)
		}
		file, err := parser.ParseFile(files, name, text, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			b.t.Fatal(err)
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if d, ok := n.(*ast.GenDecl); ok && d.Tok == token.TYPE {
				b.readTypes(file.Name.Name+".", d)
			}
			return true
		})
	}
}

func (b *builder) readTypes(prefix string, d *ast.GenDecl) {
	for _, spec := range d.Specs {
		t := spec.(*ast.TypeSpec)
		structure, ok := t.Type.(*ast.StructType)
		if !ok {
			continue
		}
		b.docs[prefix+t.Name.Name] = oneLine(d.Doc.Text() + t.Doc.Text())
		previous := ""
		for _, f := range structure.Fields.List {
			for _, name := range f.Names {
				text := oneLine(f.Doc.Text() + f.Comment.Text())
				if text == "" && strings.Contains(previous, name.Name) { // one comment describes several fields
					text = previous
				}
				previous = text
				b.docs[prefix+t.Name.Name+"."+name.Name] = text
			}
		}
	}
}

func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }
