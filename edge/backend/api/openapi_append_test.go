package api

import (
	"slices"
	"testing"
)

// describeAppend returns the OpenAPI path item of /v1/append, which is not in the schema.
func describeAppend() object {
	text, count := object{"type": "string"}, object{"type": "integer", "format": "int64", "minimum": 0}
	parameter := func(name string, schema object, description string) object {
		return object{"name": name, "in": "query", "required": name == "channel" || name == "key", "schema": schema, "description": description}
	}
	response := func(description string, properties object, required ...string) object {
		return object{"description": description, "content": object{"application/json": object{"schema": object{"type": "object", "properties": properties, "required": required}}}}
	}
	return object{"post": object{
		"operationId": AppendMethod,
		"summary":     "Append streams the request body into a key of a state channel.",
		"tags":        []string{"App"},
		"parameters": []object{
			parameter("tenant", text, "The name of the tenant. Optional if the API key is limited to one tenant."),
			parameter("channel", text, "The name of the state channel."),
			parameter("key", text, "The key, which is created if it does not exist."),
			parameter("offset", count, "The position in the key's text at which the body starts, in bytes. The default is 0. Text that is already stored is skipped."),
			parameter("cancellable", object{"type": "boolean"}, "If true, every subscriber may cancel the key. The default is false."),
			parameter("ttl_ms", count, "The number of milliseconds between the end of the text and the deletion of the key. By default, the key is kept."),
			parameter("end", object{"type": "boolean"}, "If false, the key stays open after the end of the body. The default is true."),
		},
		"requestBody": object{"description": "UTF-8 text, which is stored as it arrives.", "content": object{"text/plain": object{"schema": text}}},
		"responses": object{
			"200": response("The whole body is stored.", object{"length": count, "position": reference("Position")}, "length", "position"),
			"default": response("The request failed, possibly before the end of the body. Status 410 means that the key has ended, or was cancelled, deleted or replaced. The length of the stored text is included if it is known.",
				object{"code": text, "message": text, "length": count}, "code", "message"),
		},
	}}
}

func TestOpenAPIListsAppendParameters(t *testing.T) {
	var documented []string
	for _, p := range describeAppend()["post"].(object)["parameters"].([]object) {
		documented = append(documented, p["name"].(string))
	}
	if !slices.Equal(documented, appendParameters) {
		t.Errorf("got %q, want %q", documented, appendParameters)
	}
}
