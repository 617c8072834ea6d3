// Command porcupine reads the history of one account as JSON, and prints whether it is linearizable.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"

	"github.com/anishathalye/porcupine"
)

// A call is a deposit, or a read if its amount is 0. Balance is what its caller was told.
type call struct{ Call, Return, Amount, Balance int64 }

var account = porcupine.Model{
	Init: func() any { return int64(0) },
	Step: func(balance, amount, told any) (bool, any) {
		after := balance.(int64) + amount.(int64)
		return told == after, after
	},
}

func main() {
	var calls []call
	if err := json.NewDecoder(os.Stdin).Decode(&calls); err != nil {
		log.Fatal(err)
	}
	var history []porcupine.Operation
	for _, each := range calls {
		history = append(history, porcupine.Operation{Call: each.Call, Return: each.Return, Input: each.Amount, Output: each.Balance})
	}
	fmt.Println(porcupine.CheckOperationsTimeout(account, history, 0))
}
