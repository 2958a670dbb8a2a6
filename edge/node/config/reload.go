package config

import "reflect"

// WithLive returns a copy of c with the reloadable keys taken from the "next"
// configuration.
func (c Config) WithLive(next Config) Config {
	to, from := reflect.ValueOf(&c).Elem(), reflect.ValueOf(next)
	for _, k := range Keys(c) {
		if k.Live {
			to.FieldByIndex(k.index).Set(from.FieldByIndex(k.index))
		}
	}
	return c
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
		if k.Live {
			live = append(live, k.Path)
		} else {
			restart = append(restart, k.Path)
		}
	}
	return live, restart
}
