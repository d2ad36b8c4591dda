package config

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"praetor/internal/redact"
)

// reloadable are the settings that a running agent takes from changed files.
var reloadable = []string{"node_meta", "log_level", "service", "services", "check", "checks", "watches", "tls", "acl.tokens"}

// Reload returns the configuration of a running agent after its files were read
// again into next. It takes the reloadable settings from next. Every other
// setting needs a restart; there is one warning for each that has changed.
func Reload(running, next *Config) (*Config, []string) {
	c := *running
	var warnings []string
	differences("", reflect.ValueOf(&c).Elem(), reflect.ValueOf(next).Elem(), func(key string, was, is reflect.Value) {
		if slices.Contains(reloadable, key) {
			was.Set(is)
			return
		}
		change := fmt.Sprintf("is %v in the files now and %v in the running agent", is, was)
		if key == "http_config.response_headers" { // the only secret setting here whose type prints its value
			change = "has changed in the files"
		}
		warnings = append(warnings, redact.Text(key+" "+change+": this needs a restart"))
	})
	return &c, warnings
}

// differences calls report for each setting that differs between two values of
// the same type, in the order of the fields. A field with a key is a setting. A
// field without a key, or with a key that ends in a dot, is a group of
// settings; such a key is the prefix of their keys.
func differences(key string, a, b reflect.Value, report func(key string, a, b reflect.Value)) {
	if key != "" && !strings.HasSuffix(key, ".") {
		if !reflect.DeepEqual(a.Interface(), b.Interface()) {
			report(key, a, b)
		}
		return
	}
	for i := range a.NumField() {
		differences(key+a.Type().Field(i).Tag.Get("key"), a.Field(i), b.Field(i), report)
	}
}
