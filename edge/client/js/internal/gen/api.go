package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"
)

// These paths are relative to the module root.
const (
	apiSource = "edge/backend/api/openapi.json"
	apiTarget = "edge/client/js/src/api.ts"
)

// document holds the parts of an OpenAPI document that determine the types.
type document struct {
	Paths map[string]struct {
		Post struct {
			Summary     string
			RequestBody body
			Responses   map[string]body
		}
	}
	Components struct{ Schemas map[string]*schema }
}

type body struct {
	Content map[string]struct{ Schema *schema }
}

type schema struct {
	Ref                  string `json:"$ref"`
	Type, Description    string
	Required             []string
	Properties           map[string]*schema
	AdditionalProperties *schema
	Items                *schema
	OneOf                []*schema
}

// UnmarshalJSON also accepts a Boolean schema, which it treats as a schema without a type.
func (s *schema) UnmarshalJSON(text []byte) error {
	if text[0] != '{' {
		return nil
	}
	type plain schema
	return json.Unmarshal(text, (*plain)(s))
}

// writeAPI writes the TypeScript types of each API method that takes a JSON request.
func writeAPI(w io.Writer, openAPI []byte) error {
	var doc document
	if err := json.Unmarshal(openAPI, &doc); err != nil {
		return fmt.Errorf("%s: %w", apiSource, err)
	}
	fmt.Fprintf(w, "// Generated from %s by edge/client/js/internal/gen; do not edit.\n\n", apiSource)
	fmt.Fprint(w, "/** The types of the HTTP API. They have a namespace, because the client has other types with the same names. */\nexport declare namespace Api {\n")
	var types strings.Builder
	doc.writeTypes(&types)
	for line := range strings.Lines(types.String()) {
		fmt.Fprintln(w, strings.TrimRight("  "+line, " \n"))
	}
	fmt.Fprint(w, "}\n")
	return nil
}

func (doc document) writeTypes(w io.Writer) {
	fmt.Fprint(w, "/** The request and the response of each API method. */\nexport interface Methods {\n")
	for _, route := range slices.Sorted(maps.Keys(doc.Paths)) {
		post := doc.Paths[route].Post
		request, response := post.RequestBody.Content["application/json"].Schema, post.Responses["200"].Content["application/json"].Schema
		if request == nil {
			continue
		}
		writeComment(w, "  ", post.Summary)
		fmt.Fprintf(w, "  %s: { request: %s; response: %s };\n", path.Base(route), request.typeScript(), response.typeScript())
	}
	fmt.Fprint(w, "}\n")
	for _, name := range slices.Sorted(maps.Keys(doc.Components.Schemas)) {
		writeType(w, typeName(name), doc.Components.Schemas[name])
	}
}

func writeType(w io.Writer, name string, s *schema) {
	fmt.Fprintln(w)
	writeComment(w, "", s.Description)
	if len(s.Properties) == 0 {
		fmt.Fprintf(w, "export type %s = %s;\n", name, s.typeScript())
		return
	}
	fmt.Fprintf(w, "export interface %s {\n", name)
	for _, field := range slices.Sorted(maps.Keys(s.Properties)) {
		property := s.Properties[field]
		writeComment(w, "  ", property.Description)
		expression := property.typeScript()
		if property.Type == "array" && strings.Contains(name, "Request") {
			expression = "Readonly" + expression
		}
		if slices.Contains(s.Required, field) {
			fmt.Fprintf(w, "  %s: %s;\n", field, expression)
		} else {
			fmt.Fprintf(w, "  %s?: %s | undefined;\n", field, expression)
		}
	}
	fmt.Fprint(w, "}\n")
}

func writeComment(w io.Writer, indent, text string) {
	if text != "" {
		fmt.Fprintf(w, "%s/** %s */\n", indent, strings.ReplaceAll(strings.Join(strings.Fields(text), " "), "*/", `*\/`))
	}
}

func typeName(ref string) string { return strings.ReplaceAll(path.Base(ref), ".", "") }

// typeScript returns the type expression for s, which may be nil.
func (s *schema) typeScript() string {
	switch {
	case s == nil:
		return "unknown"
	case s.Ref != "":
		return typeName(s.Ref)
	case len(s.OneOf) > 0:
		var choices []string
		for _, choice := range s.OneOf {
			choices = append(choices, choice.typeScript())
		}
		return strings.Join(choices, " | ")
	case s.Type == "array":
		return "Array<" + s.Items.typeScript() + ">"
	case s.Type == "object":
		return "Readonly<Record<string, " + s.AdditionalProperties.typeScript() + ">>"
	case s.Type == "integer":
		return "number"
	case s.Type == "":
		return "unknown"
	}
	return s.Type
}
