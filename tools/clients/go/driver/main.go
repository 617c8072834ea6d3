// The driver lets the conformance suite use the client. It reads calls as JSON lines, runs them concurrently, and
// prints a line for each.
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"sync"

	"assize.example/assize"
)

// A call is one line of input.
type call struct {
	submission
	ID   json.RawMessage `json:"id"`
	Call string          `json:"call"`

	URLs         []string           `json:"urls"`
	Token        string             `json:"token"`
	CAFile       string             `json:"ca_file"`
	Discover     *bool              `json:"discover"`
	Headers      map[string]string  `json:"headers"`
	Consistency  assize.Consistency `json:"consistency"`
	IdentityFile string             `json:"identity_file"`

	TimeoutMS     float64      `json:"timeout_ms"`
	CancelAfterMS *float64     `json:"cancel_after_ms"`
	Events        []submission `json:"events"`

	Entity     string        `json:"entity"`
	Kind       string        `json:"kind"`
	Of         string        `json:"of"`
	Range      assize.Range  `json:"range"`
	After      assize.Cursor `json:"after"`
	Limit      int           `json:"limit"`
	Duplicates bool          `json:"duplicates"`
	Count      int64         `json:"count"`
	Callers    int           `json:"callers"`
}

type submission struct {
	Domain   string           `json:"domain"`
	Event    json.RawMessage  `json:"event"`
	All      []submission     `json:"all"`
	Prepared *assize.Prepared `json:"prepared"`
	Key      *string          `json:"key"`
}

type object = map[string]any

func main() {
	var printing sync.Mutex
	output := json.NewEncoder(os.Stdout)
	reply := func(c *call, result object) {
		printing.Lock()
		defer printing.Unlock()
		result["id"] = c.ID
		if err := output.Encode(result); err != nil {
			log.Fatal(err)
		}
	}

	var client *assize.Client
	var running sync.WaitGroup
	input := json.NewDecoder(bufio.NewReaderSize(os.Stdin, 1<<20))
	for {
		c := new(call)
		err := input.Decode(c)
		if errors.Is(err, io.EOF) {
			break
		}
		switch {
		case err != nil:
			log.Fatal(err)
		case client != nil:
			running.Add(1)
			go func() {
				defer running.Done()
				reply(c, run(client, c))
			}()
		default:
			client, err = connect(c)
			reply(c, orFailure(object{"ok": true}, err))
		}
	}
	if client != nil {
		client.Close()
	}
	running.Wait()
}
