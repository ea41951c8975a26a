// A service that calls orders:8080 with grpc-go. callers.ts describes what it prints.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
)

// plainBytes makes messages of bytes, so that no generated code is needed.
type plainBytes struct{}

func (plainBytes) Name() string                  { return "proto" }
func (plainBytes) Marshal(v any) ([]byte, error) { return v.([]byte), nil }
func (plainBytes) Unmarshal(data []byte, v any) error {
	*v.(*[]byte) = append([]byte(nil), data...)
	return nil
}

func main() {
	go func() { log.Fatal(http.ListenAndServe("0.0.0.0:8080", nil)) }()
	orders, err := grpc.NewClient("orders:8080", grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		log.Fatal(err)
	}
	for {
		for _, method := range []string{"Get", "Get", "Get", "Get", "Cancel"} {
			fmt.Println("call:", method, call(orders, method))
			time.Sleep(500 * time.Millisecond)
		}
	}
}

func call(orders *grpc.ClientConn, method string) string {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	var answer []byte
	err := orders.Invoke(ctx, "/shop.Orders/"+method, []byte{}, &answer, grpc.ForceCodec(plainBytes{}))
	if status.Code(err) == codes.Internal {
		return "INTERNAL " + status.Convert(err).Message()
	}
	if err != nil {
		return err.Error()
	}
	return "OK " + string(answer)
}
