package admin

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/cluster/admin/api"
)

var rewrite = flag.Bool("rewrite", false, "write the generated files")

// TestOpenAPI verifies that openapi.json matches the code. To regenerate the file, run:
//
//	go test ./cluster/admin -run TestOpenAPI -rewrite
func TestOpenAPI(t *testing.T) {
	want := buildDocument(t)
	if *rewrite {
		if err := os.WriteFile("openapi.json", want, 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if !bytes.Equal(openapiDocument, want) {
		t.Error("openapi.json is stale: run this test with -rewrite, read the diff and commit it")
	}
}

// TestOpenAPIRoutes verifies that every documented route is served and every served route
// is documented.
func TestOpenAPIRoutes(t *testing.T) {
	s := &Server{mux: http.NewServeMux()}
	s.registerRoutes()
	documented := map[string]bool{}
	for path, methods := range loadDocument(t).Paths {
		for method := range methods {
			route := strings.ToUpper(method) + " " + path
			documented[route] = true
			r := httptest.NewRequest(strings.ToUpper(method), strings.NewReplacer("{id}", "n1").Replace(path), nil)
			if _, pattern := s.mux.Handler(r); pattern != route {
				t.Errorf("%s is documented, and the mux has %q for it", route, pattern)
			}
		}
	}
	for _, o := range operationTable() {
		if route := o.method + " " + o.path; !documented[route] {
			t.Errorf("%s is served, and not documented", route)
		}
	}
}

// TestDescriptions verifies that the document describes every operation, parameter, type and field with a sentence
// that makes sense without the command line.
func TestDescriptions(t *testing.T) {
	var root any
	if err := json.Unmarshal(openapiDocument, &root); err != nil {
		t.Fatal(err)
	}
	sentence, flagName := regexp.MustCompile(`^[A-Z]\S*( \S+){3,}\.$`), regexp.MustCompile(`(^|\W)--[a-z]`)
	checked := 0
	check := func(at string, text any) {
		checked++
		if s, _ := text.(string); !sentence.MatchString(s) || flagName.MatchString(s) {
			t.Errorf("%s: got %q, want a sentence of at least four words that names no flag", at, s)
		}
	}
	field := func(value any, names ...string) map[string]any {
		for _, name := range names {
			value = value.(map[string]any)[name]
		}
		return value.(map[string]any)
	}
	for name, schema := range field(root, "components", "schemas") {
		check(name, field(schema)["description"])
		for key, property := range field(schema, "properties") {
			check(name+"."+key, field(property)["description"])
		}
	}
	for path, methods := range field(root, "paths") {
		for method, operation := range field(methods) {
			if summary := field(operation)["summary"].(string); flagName.MatchString(summary) {
				t.Errorf("%s %s: got %q, want no flag", method, path, summary)
			}
			parameters, _ := field(operation)["parameters"].([]any)
			for _, p := range parameters {
				check(fmt.Sprint(method, " ", path, " ", field(p)["name"]), field(p)["description"])
			}
		}
	}
	if checked < len(operationTable()) {
		t.Errorf("found only %d descriptions", checked)
	}
}

// TestOperations verifies that each row of the route table is complete.
func TestOperations(t *testing.T) {
	seen := map[string]bool{}
	for _, o := range operationTable() {
		if seen[o.id] {
			t.Errorf("two operations %s", o.id)
		}
		seen[o.id] = true
		lacksResponse := o.output == nil && o.media == ""
		if o.tag == "" || o.summary == "" || o.serve == nil || lacksResponse {
			t.Errorf("%s: want tag, summary, serve, and output or media", o.id)
		}
		mayWrite := o.command || o.input != nil
		isWritingGet := o.method == http.MethodGet && mayWrite
		bypassesLeader := o.command && o.place != onLeader
		if isWritingGet || bypassesLeader {
			t.Errorf("%s: a GET changes nothing, and a command goes to the leader", o.id)
		}
	}
}

// TestReasons verifies that the error reasons are unique, sorted by status and documented.
func TestReasons(t *testing.T) {
	seen, last := map[api.Reason]bool{}, 0
	for _, r := range api.Reasons {
		if seen[r.Reason] || r.Status < last || r.Sentence == "" || !strings.HasSuffix(r.Sentence, ".") {
			t.Errorf("%s: want it once, in the order of status, with a sentence", r.Reason)
		}
		seen[r.Reason], last = true, r.Status
		e := api.Errorf(r.Reason, "x")
		if e.Code != r.Status || e.Temporary != r.Temporary || !strings.Contains(e.Error(), string(r.Reason)) {
			t.Errorf("Errorf(%s): got %+v", r.Reason, e)
		}
		if http.StatusText(r.Status) == "" {
			t.Errorf("%s: %d is no status", r.Reason, r.Status)
		}
	}
	if got := api.Reason("nonsense").Info().Reason; got != api.ReasonInternal {
		t.Errorf("unknown reason: got %s", got)
	}
}

// document is the subset of OpenAPI that openapi.json uses.
type document struct {
	Paths map[string]map[string]struct {
		OperationID string `json:"operationId"`
		Responses   map[string]struct {
			Content map[string]struct{ Schema schema }
		}
	}
	Components struct{ Schemas map[string]schema }
}

type schema struct {
	Ref                  string `json:"$ref"`
	Type                 string
	Format               string
	Enum                 []string
	Minimum, Maximum     *float64
	Items                *schema
	Properties           map[string]schema
	Required             []string
	AdditionalProperties *schema
}

func loadDocument(t *testing.T) *document {
	t.Helper()
	var d document
	if err := json.Unmarshal(openapiDocument, &d); err != nil {
		t.Fatal(err)
	}
	return &d
}

// checkAnswer validates a response against the document.
func (d *document) checkAnswer(t *testing.T, o *operation, status int, mediaType string, body []byte) {
	t.Helper()
	response, ok := d.Paths[o.path][strings.ToLower(o.method)].Responses[fmt.Sprint(status)]
	if !ok {
		t.Errorf("%s: answered %d, which is not documented: %s", o.id, status, body)
		return
	}
	content, ok := response.Content[mediaType]
	if !ok {
		t.Errorf("%s: answered %q, which is not documented", o.id, mediaType)
		return
	}
	if mediaType != "application/json" {
		return
	}
	var value any
	if err := json.Unmarshal(body, &value); err != nil {
		t.Errorf("%s: %v in %s", o.id, err, body)
		return
	}
	if err := d.check(content.Schema, value, o.id); err != nil {
		t.Errorf("%v in %s", err, body)
	}
}

// check validates a value against a schema. Undocumented fields are errors.
func (d *document) check(s schema, value any, at string) error {
	if s.Ref != "" {
		return d.check(d.Components.Schemas[strings.TrimPrefix(s.Ref, "#/components/schemas/")], value, at)
	}
	switch s.Type {
	case "":
		return nil // the schema allows any value
	case "object":
		return d.checkObject(s, value, at)
	case "array":
		list, ok := value.([]any)
		if !ok {
			return fmt.Errorf("%s: got %T, want an array", at, value)
		}
		for i, v := range list {
			if err := d.check(*s.Items, v, fmt.Sprintf("%s[%d]", at, i)); err != nil {
				return err
			}
		}
		return nil
	}
	return checkScalar(s, value, at)
}

func (d *document) checkObject(s schema, value any, at string) error {
	fields, ok := value.(map[string]any)
	if !ok {
		return fmt.Errorf("%s: got %T, want an object", at, value)
	}
	for _, name := range s.Required {
		if _, there := fields[name]; !there {
			return fmt.Errorf("%s: no %s, which is required", at, name)
		}
	}
	for name, v := range fields {
		property, known := s.Properties[name]
		if s.AdditionalProperties != nil {
			property, known = *s.AdditionalProperties, true
		}
		if !known {
			return fmt.Errorf("%s: %s is not documented", at, name)
		}
		if err := d.check(property, v, at+"."+name); err != nil {
			return err
		}
	}
	return nil
}

func checkScalar(s schema, value any, at string) error {
	switch v := value.(type) {
	case string:
		violatesEnum := s.Enum != nil && !slices.Contains(s.Enum, v)
		if s.Type != "string" || violatesEnum {
			return fmt.Errorf("%s: %q is not of %s %v", at, v, s.Type, s.Enum)
		}
		if _, err := time.Parse(time.RFC3339, v); s.Format == "date-time" && err != nil {
			return fmt.Errorf("%s: %v", at, err)
		}
	case bool:
		if s.Type != "boolean" {
			return fmt.Errorf("%s: got a boolean, want %s", at, s.Type)
		}
	case float64:
		whole := s.Type == "integer" && v == float64(int64(v))
		hasWrongType := !whole && s.Type != "number"
		isTooSmall := s.Minimum != nil && v < *s.Minimum
		isTooLarge := s.Maximum != nil && v > *s.Maximum
		if hasWrongType || isTooSmall || isTooLarge {
			return fmt.Errorf("%s: %v is no %s in its range", at, v, s.Type)
		}
	default:
		return fmt.Errorf("%s: got %T, want %s", at, value, s.Type)
	}
	return nil
}
