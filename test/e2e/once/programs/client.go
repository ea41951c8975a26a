// Sends payments with net/http. clients.ts describes the lines that it reads and writes.
package main

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"
)

func pay(url string, size int) int {
	response, err := http.Post(url, "text/plain", strings.NewReader(strings.Repeat("x", size)))
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	if _, err := io.ReadAll(response.Body); err != nil {
		return 0
	}
	return response.StatusCode
}

func main() {
	http.DefaultTransport.(*http.Transport).MaxIdleConnsPerHost = 10
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var job, first, second string
		var pauseMs, size int
		if _, err := fmt.Sscan(lines.Text(), &job, &pauseMs, &size, &first, &second); err != nil {
			panic(err)
		}
		go func() {
			status := pay(first, size)
			time.Sleep(time.Duration(pauseMs) * time.Millisecond)
			fmt.Println(job, status, pay(second, size))
		}()
	}
}
