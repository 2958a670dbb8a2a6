package config

import "reflect"

// WithLive returns a copy of c with the reloadable keys taken from the "next"
// configuration.
func (c Config) WithLive(next Config) Config {
	to, from := reflect.ValueOf(&c).Elem(), reflect.ValueOf(next)
	for _, k := range Keys(c) {
		if c.canReload(k, next) {
			to.FieldByIndex(k.index).Set(from.FieldByIndex(k.index))
		}
	}
	return c
}

// canReload reports whether a key can take its value from the "next" configuration without a
// restart. Enabling or disabling ACME requires a restart.
func (c Config) canReload(k Key, next Config) bool {
	return k.Live && (k.Section() != "acme" || c.ACME.Enabled() == next.ACME.Enabled())
}

// Changed returns the keys that differ between c and the "next" configuration. The first
// result lists the reloadable keys, and the second lists the keys that require a restart. A
// secret is listed under its own name, never under its _file key.
func (c Config) Changed(next Config) (live, restart []string) {
	from, to := reflect.ValueOf(c), reflect.ValueOf(next)
	for _, k := range Keys(c) {
		if k.file || reflect.DeepEqual(from.FieldByIndex(k.index).Interface(), to.FieldByIndex(k.index).Interface()) {
			continue
		}
		if c.canReload(k, next) {
			live = append(live, k.Path)
		} else {
			restart = append(restart, k.Path)
		}
	}
	return live, restart
}
