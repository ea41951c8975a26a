package main

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

const (
	connections = 10
	timeout     = 60 * time.Second
)

// round is one change, which all streams must receive.
type round struct {
	number  int
	name    string
	started time.Time
	missing atomic.Int64
	// times has a place for each stream.
	times []time.Duration
	done  chan struct{}
}

// result is printed for each round.
type result struct {
	LastMs   float64 `json:"lastMs"`
	MedianMs float64 `json:"medianMs"`
	// Bytes that each stream has received since the round before, on average; without the frames of gRPC.
	Bytes float64 `json:"bytes"`
}

type watcher struct {
	protocol protocol
	streams  int
	// opening counts streams that lack a first answer.
	opening atomic.Int64
	opened  chan struct{}
	round   atomic.Pointer[round]
	bytes   atomic.Int64
}

// watch opens ADS streams, prints `ready` when each has all services, and then runs a round for each line
// `SERVICE PATH REQUEST`: it calls the unary method PATH with the bytes REQUEST (base64), which change that service.
// So the trigger and the receipts are on one clock.
func watch(address string, streams, services int, isDelta bool) error {
	variant, err := newProtocol(services, isDelta)
	if err != nil {
		return err
	}
	w := &watcher{protocol: variant, streams: streams, opened: make(chan struct{})}
	w.opening.Store(int64(streams))
	if err := w.open(address, services); err != nil {
		return err
	}
	trigger, err := grpc.NewClient(address,
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(bytesCodec{})))
	if err != nil {
		return err
	}
	w.bytes.Store(0)
	fmt.Println("ready")
	lines := bufio.NewScanner(os.Stdin)
	for number := 1; lines.Scan(); number++ {
		var service int
		var path, encoded string
		if _, err := fmt.Sscan(lines.Text(), &service, &path, &encoded); err != nil {
			return err
		}
		request, err := base64.StdEncoding.DecodeString(encoded)
		if err != nil {
			return err
		}
		measured, err := w.measure(number, resourceName(service), func(ctx context.Context) error {
			return trigger.Invoke(ctx, path, &request, new([]byte))
		})
		if err != nil {
			return err
		}
		if err := json.NewEncoder(os.Stdout).Encode(measured); err != nil {
			return err
		}
	}
	return lines.Err()
}

func (w *watcher) open(address string, services int) error {
	first := 0
	for i := range connections {
		count := (w.streams + i) / connections
		if count == 0 {
			continue
		}
		var c *connection
		var seen response
		var ack []byte
		c, err := connect(address, func(from *stream, message []byte) error {
			if err := w.protocol.read(message, &seen); err != nil {
				return err
			}
			ack = w.protocol.appendAck(ack[:0], &seen)
			if err := c.send(from, ack); err != nil {
				return err
			}
			w.bytes.Add(int64(len(message)))
			if from.missing == 0 {
				w.receive(from, &seen)
				return nil
			}
			return w.receiveFirst(c, from, &seen, message)
		})
		if err != nil {
			return err
		}
		if err := c.open(address, w.protocol.path, first, count, services, w.protocol.subscribe); err != nil {
			return err
		}
		first += count
		go func() {
			fmt.Fprintln(os.Stderr, "xds watch:", c.run())
			os.Exit(1)
		}()
	}
	return wait(w.opened, "first answers", &w.opening)
}

// receiveFirst counts first answers, and asks for the collections that they name.
func (w *watcher) receiveFirst(c *connection, from *stream, seen *response, message []byte) error {
	if w.protocol.isDelta {
		named, err := collectionsIn(message)
		if err != nil {
			return err
		}
		from.collections = append(from.collections, named...)
	}
	from.missing = max(0, from.missing-countServices(seen.names))
	if from.missing > 0 {
		return nil
	}
	if len(from.collections) > 0 {
		request, err := subscribeToCollections(from.collections)
		if err != nil {
			return err
		}
		from.missing, from.collections = len(from.collections), nil
		return c.send(from, request)
	}
	if w.opening.Add(-1) == 0 {
		close(w.opened)
	}
	return nil
}

// receive runs in the goroutine of the stream's connection.
func (w *watcher) receive(from *stream, seen *response) {
	current := w.round.Load()
	if current == nil || from.round == current.number {
		return
	}
	for _, name := range seen.names {
		if string(serviceOf(name)) != current.name {
			continue
		}
		from.round = current.number
		current.times[from.index] = time.Since(current.started)
		if current.missing.Add(-1) == 0 {
			close(current.done)
		}
		return
	}
}

func (w *watcher) measure(number int, name string, trigger func(context.Context) error) (result, error) {
	current := &round{number: number, name: name, times: make([]time.Duration, w.streams), done: make(chan struct{})}
	current.missing.Store(int64(w.streams))
	current.started = time.Now()
	w.round.Store(current)
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if err := trigger(ctx); err != nil {
		return result{}, err
	}
	if err := wait(current.done, "receipts of "+name, &current.missing); err != nil {
		return result{}, err
	}
	slices.Sort(current.times)
	return result{
		LastMs:   milliseconds(current.times[w.streams-1]),
		MedianMs: milliseconds(current.times[w.streams/2]),
		Bytes:    float64(w.bytes.Swap(0)) / float64(w.streams),
	}, nil
}

func milliseconds(duration time.Duration) float64 {
	return float64(duration) / float64(time.Millisecond)
}

func wait(done <-chan struct{}, what string, missing *atomic.Int64) error {
	select {
	case <-done:
		return nil
	case <-time.After(timeout):
		return fmt.Errorf("%d %s missing after %v", missing.Load(), what, timeout)
	}
}

// bytesCodec sends and receives messages that are bytes already.
type bytesCodec struct{}

func (bytesCodec) Marshal(v any) ([]byte, error) { return *v.(*[]byte), nil }
func (bytesCodec) Unmarshal(data []byte, v any) error {
	*v.(*[]byte) = slices.Clone(data)
	return nil
}
func (bytesCodec) Name() string { return "proto" }
