// Command serve serves the web UI in front of a hostile.Agent, for the browser tests. It
// takes the agent as a JSON argument, and prints its own URL.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"

	"praetor/internal/dev/hostile"
	"praetor/ui"
)

func main() {
	var agent hostile.Agent
	if err := json.Unmarshal([]byte(os.Args[len(os.Args)-1]), &agent); err != nil {
		log.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("http://%s/\n", l.Addr())
	log.Fatal(http.Serve(l, ui.New(ui.Config{On: true, Dir: os.Getenv("UI_DIR")}, agent)))
}
