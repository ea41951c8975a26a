// See library.ts.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"weir.dev/mesh"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	port, _ := strconv.Atoi(os.Args[4])
	fmt.Println("starting")
	registration, err := mesh.Register(ctx, mesh.Instance{Namespace: os.Args[1], Service: os.Args[2], ID: os.Args[3], Port: port})
	if err != nil {
		log.Fatal(err)
	}
	go func() {
		for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
			registration.SetHealthy(lines.Text() == "healthy")
		}
	}()
	fmt.Println("registered")
	<-ctx.Done()
	drain := context.Background()
	if seconds, err := strconv.Atoi(os.Getenv("DRAIN_SECONDS")); err == nil {
		limited, cancel := context.WithTimeout(drain, time.Duration(seconds)*time.Second)
		defer cancel()
		drain = limited
	}
	if err := registration.Close(drain); err != nil {
		log.Print(err)
	}
}
