package tenants

import (
	"reflect"
	"testing"

	clusterv1 "hawser/proto/cluster/v1"
)

// TestEverySecretIsChecked fails if Settings gets a secret that placeholders does not list.
func TestEverySecretIsChecked(t *testing.T) {
	s := Settings{Webhooks: []Webhook{{Secrets: []Secret{""}}}}
	var visit func(v reflect.Value, path string)
	visit = func(v reflect.Value, path string) {
		switch {
		case v.Type() == reflect.TypeFor[Secret]():
			v.SetString("${SECRET}")
			if s.CheckPlaceholders() == nil {
				t.Errorf("%s accepts a placeholder", path)
			}
			if !FromRecord(&clusterv1.TenantRecord{Name: "acme", Document: s.Encode()}).IsSuspended() {
				t.Errorf("%s: a tenant with a stored placeholder is served", path)
			}
			v.SetString("")
		case v.Kind() == reflect.Struct:
			for i := range v.NumField() {
				visit(v.Field(i), path+"."+v.Type().Field(i).Name)
			}
		case v.Kind() == reflect.Slice && v.Len() > 0:
			visit(v.Index(0), path)
		}
	}
	visit(reflect.ValueOf(&s).Elem(), "Settings")
}
