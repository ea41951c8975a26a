// Says its NAME, on /slow after two seconds.
package main

import (
	"io"
	"net/http"
	"os"
	"time"
)

func main() {
	name := os.Getenv("NAME")
	err := http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		if r.URL.Path == "/slow" {
			time.Sleep(2 * time.Second)
		}
		w.Header().Set("x-instance", name)
		io.WriteString(w, name)
	}))
	panic(err)
}
