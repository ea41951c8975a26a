// Command h2-client saturates a plaintext HTTP/2 server with varied requests. h2load cannot vary headers.
// It reads its plan as JSON from standard input, and prints the result as JSON.
package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"log"
	"net"
	"os"
	"slices"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"
)

type plan struct {
	Address                       string
	Connections, Streams, Seconds int
	// Each request is a list of names and values, including the pseudo-headers.
	Requests [][][2]string
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// The connection flushes its output only before it waits for input, as clients with an event loop do.
type flushingReader struct {
	net.Conn
	output *bufio.Writer
}

func (r flushingReader) Read(into []byte) (int, error) {
	check(r.output.Flush())
	return r.Conn.Read(into)
}

// run keeps the streams of one connection busy until the end, and returns the latencies.
func run(p plan, next int, end time.Time) (latencies []time.Duration) {
	connection, err := net.Dial("tcp", p.Address)
	check(err)
	defer connection.Close()
	check(connection.SetDeadline(end.Add(time.Minute)))
	output := bufio.NewWriterSize(connection, 1<<16)
	framer := http2.NewFramer(output, bufio.NewReaderSize(flushingReader{connection, output}, 1<<16))
	framer.SetReuseFrames()
	var block bytes.Buffer
	encoder := hpack.NewEncoder(&block)
	decoder := hpack.NewDecoder(4096, func(field hpack.HeaderField) {
		if field.Name == ":status" && field.Value != "200" {
			log.Fatalf("a request failed with status %s", field.Value)
		}
	})
	_, err = output.WriteString(http2.ClientPreface)
	check(err)
	check(framer.WriteSettings())
	check(framer.WriteWindowUpdate(0, 1<<30))

	open := map[uint32]time.Time{}
	for id := uint32(1); ; {
		for ; len(open) < p.Streams && time.Now().Before(end); id += 2 {
			block.Reset()
			for _, field := range p.Requests[next%len(p.Requests)] {
				check(encoder.WriteField(hpack.HeaderField{Name: field[0], Value: field[1]}))
			}
			next++
			open[id] = time.Now()
			check(framer.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: block.Bytes(), EndStream: true, EndHeaders: true}))
		}
		if len(open) == 0 {
			return latencies
		}
		frame, err := framer.ReadFrame()
		check(err)
		switch frame := frame.(type) {
		case *http2.SettingsFrame:
			if size, isSet := frame.Value(http2.SettingHeaderTableSize); isSet {
				encoder.SetMaxDynamicTableSize(size)
			}
			if !frame.IsAck() {
				check(framer.WriteSettingsAck())
			}
		case *http2.PingFrame:
			check(framer.WritePing(true, frame.Data))
		case *http2.HeadersFrame:
			_, err = decoder.Write(frame.HeaderBlockFragment())
			check(err)
			check(decoder.Close())
		case *http2.DataFrame:
			if frame.StreamEnded() {
				latencies = append(latencies, time.Since(open[frame.StreamID]))
				delete(open, frame.StreamID)
			}
		case *http2.RSTStreamFrame, *http2.GoAwayFrame:
			log.Fatalf("a request failed: %v", frame)
		}
	}
}

func main() {
	var p plan
	check(json.NewDecoder(os.Stdin).Decode(&p))
	end := time.Now().Add(time.Duration(p.Seconds) * time.Second)
	results := make(chan []time.Duration)
	for i := range p.Connections {
		go func() { results <- run(p, i*len(p.Requests)/p.Connections, end) }()
	}
	var all []time.Duration
	for range p.Connections {
		all = append(all, <-results...)
	}
	slices.Sort(all)
	ms := func(percent int) float64 { return float64(all[len(all)*percent/100].Microseconds()) / 1000 }
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{"count": len(all), "p50Ms": ms(50), "p99Ms": ms(99)}))
}
