package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"
)

// How many calls of each kind are under way at any time.
var callers = map[string]int{"Unary": 4, "Long": 1, "ServerStream": 2, "ClientStream": 2, "BidiStream": 2}

// A unary call takes a millisecond; without a pause they would leave no room for the rest.
const betweenCalls = 5 * time.Millisecond

const equalCallers = 8

// report is what one command's calls came to.
type report struct {
	Calls    map[string]int `json:"calls"`
	Answered map[string]int `json:"answered"`
	Failures []string       `json:"failures"`
}

type load struct {
	client  client
	lock    sync.Mutex
	report  report
	stopped chan struct{}
	running sync.WaitGroup
}

func newLoad(client client) *load {
	return &load{
		client:  client,
		report:  report{map[string]int{}, map[string]int{}, []string{}},
		stopped: make(chan struct{}),
	}
}

func (l *load) once(kind string) {
	startedAt := time.Now()
	name, err := l.client.call(kind)
	l.lock.Lock()
	defer l.lock.Unlock()
	l.report.Calls[kind]++
	if err == nil {
		l.report.Answered[name]++
		return
	}
	l.report.Failures = append(l.report.Failures,
		fmt.Sprintf("%s %s, %v: %v", startedAt.UTC().Format(time.RFC3339Nano), kind, time.Since(startedAt), err))
}

// equal makes so many unary calls, some at a time.
func (l *load) equal(count int) {
	for caller := range equalCallers {
		l.running.Go(func() {
			for range (count + caller) / equalCallers {
				l.once("Unary")
			}
		})
	}
	l.running.Wait()
}

func (l *load) start() {
	for kind, count := range callers {
		for range count {
			l.running.Go(func() { l.repeat(kind) })
		}
	}
}

func (l *load) repeat(kind string) {
	for {
		select {
		case <-l.stopped:
			return
		case <-time.After(betweenCalls):
			l.once(kind)
		}
	}
}

// Commands are lines: `equal COUNT`, `start`, `report`, `finish`. Answers are lines of JSON.
func obey(commands io.Reader, answers io.Writer, client client) error {
	lines := bufio.NewScanner(commands)
	steady := newLoad(client)
	encoder := json.NewEncoder(answers)
	for lines.Scan() {
		command, argument, _ := strings.Cut(lines.Text(), " ")
		reported := steady
		switch command {
		case "equal":
			var count int
			fmt.Sscan(argument, &count)
			reported = newLoad(client)
			reported.equal(count)
		case "start":
			steady.start()
		case "finish":
			close(steady.stopped)
			steady.running.Wait()
		}
		reported.lock.Lock()
		err := encoder.Encode(reported.report)
		reported.lock.Unlock()
		if err != nil {
			return err
		}
	}
	return lines.Err()
}
