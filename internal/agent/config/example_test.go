package config_test

import (
	"fmt"
	"net"
	"net/netip"

	"praetor/internal/agent/config"
)

// The environment consists of a few functions, so that an example or a test can
// simulate any machine.
func ExampleLoad() {
	env := config.Environment{
		Hostname: func() (string, error) { return "web1", nil },
		Interfaces: func() ([]config.Interface, error) {
			return []config.Interface{{Name: "eth0", Flags: net.FlagUp, Address: netip.MustParsePrefix("10.0.0.7/24")}}, nil
		},
		ReadFile: func(string) ([]byte, error) {
			return []byte(`{
  "datacenter": "east",
  "ports": {"http": "9500"}
}`), nil
		},
	}
	_, _, err := config.Load([]string{"-data-dir=/var/lib/praetor", "-config-file=agent.json"}, env)
	fmt.Println(err)

	c, _, err := config.Load([]string{"-data-dir=/var/lib/praetor", "-dc=east"}, env)
	fmt.Println(c.Node.Name, c.Node.Datacenter, c.Addresses.Advertise, c.HTTPListen(), err)
	// Output:
	// agent.json:3:21: ports.http: expected a number, found the string "9500"
	//     "ports": {"http": "9500"}
	//                       ^
	// web1 east 10.0.0.7 [127.0.0.1:8500] <nil>
}
