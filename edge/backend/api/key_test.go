package api

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestKeys(t *testing.T) {
	bearer, k, err := NewKey("shop", "demo", []Scope{ScopePublish, ScopeRead})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "keys")
	if err := os.WriteFile(path, []byte("# ours\n\n"+k.String()+"\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	keys, err := ReadKeys(path)
	if err != nil || len(keys) != 1 || keys[0].String() != k.String() {
		t.Fatalf("got %v, %v, want %v", keys, err, k)
	}
	if findKey(keys, bearer) == nil || findKey(keys, bearer+"x") != nil || findKey(nil, bearer) != nil {
		t.Error("want the key for its own token only")
	}
	hash := k.String()[strings.LastIndex(k.String(), ":")+1:]
	for entry, want := range map[string]string{
		"shop:demo:" + hash:                   "has 3 parts",
		"a b:demo:read:" + hash:               "the name may contain only",
		"shop:d.e:read:" + hash:               "tenant",
		"shop:demo:write:" + hash:             `scope "write"`,
		"shop:demo:read:" + hash[1:]:          "SHA-256",
		"shop:demo:read:" + hash + "00":       "SHA-256",
		"shop:demo:read:hwk_the_token_itself": "SHA-256",
	} {
		if _, err := ParseKey(entry); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "itself") {
			t.Errorf("%s: got %v, want %q", entry, err, want)
		}
	}
}
