// An HTTP service that registers itself with Weir, and leaves on SIGTERM without losing a request.
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"

	"weir.dev/mesh"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	listener, err := net.Listen("tcp", ":"+cmp.Or(os.Getenv("PORT"), "8080"))
	if err != nil {
		log.Fatal(err)
	}
	port := listener.Addr().(*net.TCPAddr).Port
	server := &http.Server{Handler: http.HandlerFunc(func(response http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(response, "greetings from Go")
	})}
	go server.Serve(listener)
	defer server.Shutdown(context.Background())

	registration, err := mesh.Register(ctx, mesh.Instance{Service: "greetings", Port: port})
	if err != nil {
		log.Fatal(err)
	}
	<-ctx.Done()
	if err := registration.Close(context.Background()); err != nil {
		log.Print(err)
	}
}
