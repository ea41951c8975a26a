// Command xds is the Go half of `npm run bench -- xds`: a server made with go-control-plane, and a client that
// watches it and Weir alike.
package main

import (
	"fmt"
	"os"
	"strconv"
)

const usage = `usage: xds serve ADDRESS SERVICES ENDPOINTS
       xds watch ADDRESS STREAMS SERVICES sotw|delta`

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "xds:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) < 4 {
		return fmt.Errorf("too few arguments\n%s", usage)
	}
	first, err := strconv.Atoi(args[2])
	if err != nil {
		return err
	}
	second, err := strconv.Atoi(args[3])
	if err != nil {
		return err
	}
	switch {
	case args[0] == "serve" && len(args) == 4:
		return serve(args[1], first, second)
	case args[0] == "watch" && len(args) == 5 && (args[4] == "sotw" || args[4] == "delta"):
		return watch(args[1], first, second, args[4] == "delta")
	}
	return fmt.Errorf("unknown arguments\n%s", usage)
}

// resourceName is how Weir names a service's endpoints.
func resourceName(service int) string {
	return fmt.Sprintf("default/s%d", service)
}
