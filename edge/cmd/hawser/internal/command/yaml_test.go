package command_test

import (
	"fmt"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
)

func TestParseYAMLNamesMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"limits:\n\tconnections: 5\n": "yaml: line 2: found character that cannot start any token",
		"pool: gold\norigins: [*]\n": "line 2 has a value that starts with *, which has a special meaning in YAML; " +
			"put the value in quotes",
		"hooks:\n  token: !k5f1\n": "line 2: hooks.token starts with !, so YAML reads an unknown tag instead of the " +
			"value; put the value in quotes",
		"pool: !!str 1\n":              "<nil>",
		"":                             "<nil>",
		"{\n\t\"pool\": \"gold\"\n}\n": "<nil>",
	} {
		if _, err := command.ParseYAML(text); fmt.Sprint(err) != want {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}
