package command

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"go.yaml.in/yaml/v3"

	"hawser/edge/node/config"
)

// ParseYAML decodes one YAML or JSON document into maps, slices and scalars.
func ParseYAML(text string) (any, error) {
	var document yaml.Node
	d := yaml.NewDecoder(strings.NewReader(text))
	if err := d.Decode(&document); err != nil && err != io.EOF {
		return nil, explainYAML(text, err)
	}
	if err := d.Decode(new(any)); err != io.EOF {
		return nil, explainYAML(text, errors.New("yaml: unexpected text after the first document"))
	}
	if err := config.CheckYAMLTags(&document); err != nil {
		return nil, err
	}
	var value any
	if err := document.Decode(&value); err != nil {
		return nil, explainYAML(text, err)
	}
	return value, nil
}

// explainYAML replaces the parser's error if a value needs quotes.
func explainYAML(text string, err error) error {
	if line, why := config.FindMissingQuotes(text); line > 0 {
		return fmt.Errorf("line %d %s", line, why)
	}
	return err
}
