package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"google.golang.org/grpc"

	// So that targets may begin with `xds:`.
	_ "google.golang.org/grpc/xds"
)

// Far longer than any call takes: what hangs is a failure, and what is slow is none.
const deadline = 30 * time.Second

// What unary calls say. The long one is more than clients and servers take without being asked again.
var texts = map[string]string{"Unary": "hello", "Long": strings.Repeat("hello", 200_000)}

// client makes calls on one connection, and nothing in it tries a failed call again.
type client struct{ connection *grpc.ClientConn }

func call(target, authority string) error {
	transport, err := transportCredentials()
	if err != nil {
		return err
	}
	connection, err := grpc.NewClient(target,
		grpc.WithTransportCredentials(transport),
		grpc.WithAuthority(authority),
		grpc.WithDisableRetry(),
		grpc.WithNoProxy(),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(plainBytes{})),
	)
	if err != nil {
		return err
	}
	return obey(os.Stdin, os.Stdout, client{connection})
}

// call makes one call of a kind. It returns the instance that answered.
func (c client) call(kind string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), deadline)
	defer cancel()
	if text, isUnary := texts[kind]; isUnary {
		var answer []byte
		if err := c.connection.Invoke(ctx, service+kind, []byte(text), &answer); err != nil {
			return "", err
		}
		return instanceOf([]string{string(answer)}, text)
	}
	stream, err := c.connection.NewStream(ctx, &grpc.StreamDesc{
		ClientStreams: kind != "ServerStream",
		ServerStreams: kind != "ClientStream",
	}, service+kind)
	if err != nil {
		return "", err
	}
	go send(stream, kind)
	return receive(stream, kind)
}

// An error of sending is told by receiving, too, and there with its reason.
func send(stream grpc.ClientStream, kind string) {
	count := pieces
	if kind == "ServerStream" {
		count = 1
	}
	for piece := range count {
		if stream.SendMsg(fmt.Append(nil, piece)) != nil {
			return
		}
		if count > 1 {
			time.Sleep(betweenPieces)
		}
	}
	stream.CloseSend()
}

func receive(stream grpc.ClientStream, kind string) (string, error) {
	if kind == "ClientStream" {
		var answer []byte
		if err := stream.RecvMsg(&answer); err != nil {
			return "", err
		}
		return instanceOf([]string{string(answer)}, fmt.Sprint(pieces))
	}
	var answers, wanted []string
	for piece := range pieces {
		var answer []byte
		if err := stream.RecvMsg(&answer); err != nil {
			return "", fmt.Errorf("after %d of %d messages: %w", piece, pieces, err)
		}
		answers = append(answers, string(answer))
		wanted = append(wanted, fmt.Sprint(piece))
	}
	name, err := instanceOf(answers, wanted...)
	if err != nil {
		return "", err
	}
	return name, atEnd(stream)
}

// The status comes after the last message, and may be an error.
func atEnd(stream grpc.ClientStream) error {
	var more []byte
	if err := stream.RecvMsg(&more); err == nil {
		return fmt.Errorf("one more message: %q", more)
	} else if err.Error() != "EOF" {
		return err
	}
	return nil
}

// instanceOf checks `NAME CONTENT` of each answer: all from one instance, and what was asked.
func instanceOf(answers []string, contents ...string) (string, error) {
	name, _, _ := strings.Cut(answers[0], " ")
	for index, content := range contents {
		if answers[index] != name+" "+content {
			return "", fmt.Errorf("answer %d of %s is %.100q", index, name, answers[index])
		}
	}
	return name, nil
}
