package config

import (
	"fmt"
	"reflect"
	"slices"
)

// Omitted takes the place of each secret in an unencrypted backup. It has the form of a placeholder,
// so "hawser config apply" rejects it, but it is not derived from the secret.
const Omitted = "redacted:0"

// backendKeys may differ between nodes, but backends depend on them.
var backendKeys = []string{"nats.user", "nats.password", "nats.token", "journal.mode"}

// LocalValues returns, by Key.Path, the settings that a replacement for the cluster needs in its files,
// because a cluster does not store them. It omits secrets that are not set.
func (c Config) LocalValues() (values, secrets map[string]string) {
	values, secrets = map[string]string{}, map[string]string{}
	for _, k := range Keys(Default()) {
		switch v := reflect.ValueOf(c).FieldByIndex(k.index); {
		case k.file || k.IsStored() || !k.IsClusterWide() && !slices.Contains(backendKeys, k.Path):
		case k.Type != typeSecret:
			values[k.Path] = redactValue(k.Path, format(v))
		case v.String() != "":
			secrets[k.Path] = v.String()
		}
	}
	return values, secrets
}

// TakeSecrets gives the settings from an unencrypted backup the secrets and API keys of "current". An item
// of a list takes them from the item with the same first field, which is its name. TakeSecrets returns the
// keys that it has left unset, and the values that are still Omitted because they cannot be left out.
func (c *Config) TakeSecrets(current Config) (unset, missing []string) {
	c.Applications.Keys = current.Applications.Keys
	for _, k := range storedKeys() {
		to, from := reflect.ValueOf(c).Elem().FieldByIndex(k.index), reflect.ValueOf(current).FieldByIndex(k.index)
		if k.Type != typeSecret {
			missing = append(missing, fillOmitted(k.Path, to, from)...)
			continue
		}
		if !to.IsZero() && from.IsZero() {
			unset = append(unset, k.Path)
		}
		to.Set(from)
	}
	return unset, missing
}

func fillOmitted(path string, to, from reflect.Value) (missing []string) {
	switch {
	case isItemList(to.Type()):
		for _, item := range to.Seq2() {
			source := findNamesake(from, item)
			for i, key := range keysOf(item.Type()) {
				missing = append(missing, fillOmitted(fmt.Sprintf("%s[%s].%s", path, format(item.Field(0)), key), item.Field(i), source.Field(i))...)
			}
		}
	case !isOmitted(to):
	case from.IsZero():
		return []string{path}
	default:
		to.Set(from)
	}
	return missing
}

// findNamesake returns the item of a list that has the same first field as the given item, or an empty item.
func findNamesake(list, item reflect.Value) reflect.Value {
	for _, other := range list.Seq2() {
		if reflect.DeepEqual(other.Field(0).Interface(), item.Field(0).Interface()) {
			return other
		}
	}
	return reflect.Zero(item.Type())
}

func isOmitted(v reflect.Value) bool {
	for i := 0; v.Kind() == reflect.Slice && i < v.Len(); i++ {
		if isOmitted(v.Index(i)) {
			return true
		}
	}
	return v.Kind() == reflect.String && v.String() == Omitted
}
