package config

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"praetor/internal/dev/testdepth"
)

// publicStringKeys lists the keys whose string values may appear in messages. Every new
// string-valued key must be listed here or marked with [secret].
var publicStringKeys = strings.Fields(`
	acl_datacenter acl_default_policy acl_down_policy address advertise_addr advertise_addr_ipv4
	advertise_addr_ipv6 advertise_addr_wan advertise_addr_wan_ipv4 advertise_addr_wan_ipv6 alias_node
	alias_service allow_write_http_from alt_domain bind_addr block_endpoints ca_file ca_path cert_file check_id
	client_addr content_path data_dir datacenter default_policy dir dns docker_container_id dogstatsd_addr domain
	down_policy filter group grpc h2ping handler_type http https id key key_file kind log_file log_level meta
	method metrics_prefix mode name node_id node_meta node_name notes pid_file prefix primary_datacenter recursor
	recursor_strategy recursors retry_join retry_join_wan serf_lan serf_lan_allowed_cidrs serf_wan
	serf_wan_allowed_cidrs server_name service service_id service_ttl shell start_join start_join_wan state
	dogstatsd_tags prefix_filter statsite_address
	statsd_address status syslog_facility tag tagged_addresses tags tcp tls_cipher_suites tls_min_version
	tls_server_name type udp ui_content_path ui_dir user
`)

// eachKey calls f with the path and setting of each key in the schema.
func eachKey(t table, path []string, f func(path []string, s Setting)) {
	for _, name := range slices.Sorted(maps.Keys(t)) {
		keyPath := append(slices.Clone(path), name)
		f(keyPath, t[name])
		eachKey(t[name].Keys, keyPath, f)
	}
}

// loadMessages returns the warnings and the error from loading args.
func loadMessages(args ...string) string {
	m := &fakeMachine{addrs: []string{"127.0.0.1", "10.0.0.7"}}
	_, warnings, err := Load(append([]string{"-data-dir=/d"}, args...), m.env())
	return fmt.Sprint(warnings, err)
}

// checkNoLeak sets the key at path to value in each of the given valid or invalid
// forms. It fails the test if any message contains marker, which is a substring of
// value.
func checkNoLeak(t *testing.T, path []string, value, marker string, forms ...string) {
	last := len(path) - 1
	for _, form := range forms {
		text := strings.NewReplacer("KEY", path[last], "VALUE", value).Replace(form)
		isJSON := text[0] == '"'
		for _, outer := range slices.Backward(path[:last]) {
			if isJSON {
				text = fmt.Sprintf("%q: {%s}", outer, text)
			} else {
				text = outer + " { " + text + " }"
			}
		}
		if isJSON {
			text = "{" + text + "}"
		}
		if got := loadMessages("-hcl", text); strings.Contains(got, marker) {
			t.Errorf("loading %s leaked the value:\n%s", text, got)
		}
	}
}

func TestMessagesOmitValuesOfSecretKeys(t *testing.T) {
	testdepth.SkipIfShort(t, "loads many configurations")
	eachKey(defaults().keys(), nil, func(path []string, s Setting) {
		name := path[len(path)-1]
		takesString := strings.Contains(s.Form, "string") || strings.HasPrefix(s.Form, "pairs") || s.Form == "" && s.IgnoredBecause == ""
		switch {
		case s.secret || s.IgnoredBecause != "" && strings.Contains(name, "token"):
			checkNoLeak(t, path, "sesame", "sesame",
				`KEY = "VALUE", oops = 1`, `KEY = ["VALUE"], oops = 1`, `KEY { a = "VALUE" }, oops = 1`, `KEY { a = ["VALUE"] }, oops = 1`,
				`KEYx = "VALUE"`, `KEY = VALUE`, `KEY = 'VALUE'`, `KEY "VALUE"`, `KEY = "VALUE`, `KEY = "a" "VALUE"`, `KEY = "a\"VALUE\q"`,
				`KEY = 1VALUE`, `KEY = ["a" "VALUE"]`, `oops = 1 /* KEY = "VALUE" */`, "KEY =\nVALUE",
				`"KEY": "VALUE",`, `"KEY" "VALUE"`, `"KEY": VALUE`, `"KEYx": "VALUE"`)
			checkNoLeak(t, path, "73519846", "73519846", `KEY = VALUE`, `KEY VALUE`, `"KEY": [VALUE]`)
		case s.IgnoredBecause != "":
			checkNoLeak(t, path, "sesame", "sesame", `KEY { a = "VALUE", token = "VALUE" }, oops = 1`)
		case takesString && !slices.Contains(publicStringKeys, name):
			t.Errorf("%s is neither marked as secret nor listed in publicStringKeys", strings.Join(path, "."))
		}
	})
}

func TestMessagesOmitCredentialsUnderAnyKey(t *testing.T) {
	testdepth.SkipIfShort(t, "loads several configurations for every key")
	eachKey(defaults().keys(), nil, func(path []string, s Setting) {
		for _, value := range []string{"ftp://me:sesame@db/?token=sesame", "provider=aws secret_access_key=sesame"} {
			checkNoLeak(t, path, value, "sesame", `KEY = "VALUE"`, `KEY = ["VALUE"]`)
		}
		checkNoLeak(t, path, "5f423562-aca1-43c3-a121-cb0eb2ea1cd3", "cb0eb2ea1cd3", `KEY = "VALUE", oops = 1`, `KEY = VALUE`)
	})
}

func TestMessagesOmitCommandLineSecrets(t *testing.T) {
	const key = "c2VzYW1lc2VzYW1lc2VzYW1lc2VzYW1l"
	commandLines := [][]string{
		{"-encrypt=", "sesame"}, {"-encrypt" + key}, {"---encrypt=sesame"}, {"-token=sesame"}, {"-server", key}, {"-server=" + key},
	}
	for _, g := range flagGroups {
		for _, o := range g.options {
			commandLines = append(commandLines, []string{"-" + o.names[0] + "=https://me:sesame@db"},
				[]string{"-" + o.names[0] + "=provider=aws client_secret=sesame"})
		}
	}
	for _, args := range commandLines {
		if got := loadMessages(args...); strings.Contains(got, "sesame") || strings.Contains(got, key) {
			t.Errorf("Load(%q) leaked a secret: %s", args, got)
		}
	}
}

func TestReloadWarningsOmitChangedSecrets(t *testing.T) {
	next := defaults().Config
	next.HTTP.Headers, next.Join.LAN = map[string]string{"X-Gate": "sesame"}, []string{"me:sesame@db"}
	if _, warnings := Reload(&defaults().Config, &next); len(warnings) != 2 || strings.Contains(fmt.Sprint(warnings), "sesame") {
		t.Error(warnings)
	}
}
