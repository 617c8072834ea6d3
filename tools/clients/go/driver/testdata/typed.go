// This program uses the generated types of five domains. The arguments are a URL, and a new number of 19 digits.
// It lies in testdata, because it compiles only beside the generated packages.
package main

import (
	"context"
	"log"
	"math/big"
	"os"
	"reflect"
	"strconv"

	"app/bank"
	"app/inventory"
	"app/odd"
	"app/post"
	"app/telemetry"

	"assize.example/assize"
	"assize.example/assize/typed"
)

const wide uint64 = 1<<63 + 1

var ctx = context.Background()

func main() {
	client, name := must(assize.Connect(ctx, os.Args[1:2])), os.Args[2]
	defer client.Close()
	useBank(client, name)
	useBundled(client, name)
	usePost(client, name)
	useOdd(client)
}

func useBank(client *assize.Client, name string) {
	opened := must(client.Submit(ctx, assize.Transaction{bank.Open{Account: name}, bank.Deposit{Account: name, Amount: wide}}))
	equal(must(bank.ReadResponse(opened.Responses[1])), &bank.Response{Balance: wide})
	refused := must(client.Submit(ctx, bank.Transfer{From: name, To: name, Amount: wide + 1}))
	equal(refused.ReasonName, "insufficient_funds")
	equal(must(bank.ReadResponse(refused.Response)), nil)
	account, found := bank.Account{Balance: wide, ID: name}, false
	equal(must(bank.AccountKind.Get(ctx, client, name)), account)
	for entity, err := range bank.AccountKind.List(ctx, client) {
		found = found || must(entity, err).State == account
	}
	equal(found, true)
	inspected := must(client.Submit(ctx, bank.Inspect{Entity: bank.AccountKind.Name(name)}))
	equal(must(bank.ReadInspected(inspected.Response)).State.Account, &account)
}

func useBundled(client *assize.Client, name string) {
	item, sensor := "sku:1:"+name, "sensor:1:"+name[12:]
	counted := must(client.Submit(ctx, inventory.Count{Item: item, Quantity: wide}))
	equal(*must(inventory.ReadResponse(counted.Response)).Quantity, wide)
	must(client.Submit(ctx, inventory.Reserve{Item: item, Reservation: "hold:" + name + "/1", Quantity: 2}))
	var statuses []inventory.ReservationStatus
	for entity, err := range inventory.ReservationKind.List(ctx, client, assize.Of(item)) {
		statuses = append(statuses, must(entity, err).State.Status)
	}
	equal(statuses, []inventory.ReservationStatus{inventory.ReservationStatusOpen})
	equal(must(inventory.ItemKind.Get(ctx, client, item)), inventory.Item{Quantity: wide, Reserved: 2, Available: wide - 2})
	must(client.Submit(ctx, telemetry.Configure{Sensor: sensor, WindowNs: 1e9, RaiseAt: 9, ClearAt: -9}))
	reported := must(client.Submit(ctx, telemetry.Report{Lines: []telemetry.ReportLinesItem{{Sensor: sensor, Sequence: wide, Reading: -5}}}))
	equal(len(must(telemetry.ReadResponse(reported.Response)).Lines.Lines), 1)
	equal(must(telemetry.SensorKind.Get(ctx, client, sensor)).Latest, &telemetry.SensorLatest{Sequence: wide, Reading: -5})
}

func usePost(client *assize.Client, name string) {
	parcel := must(strconv.ParseUint(name, 10, 64))
	must(client.Submit(ctx, assize.Transaction{post.Label{Parcel: parcel, Address: name}, post.Scan{Parcels: []uint64{parcel}, Times: 2}}))
	equal(must(post.ParcelKind.Get(ctx, client, parcel)), post.Parcel{Scans: 2, Address: name, ID: parcel})
}

func useOdd(client *assize.Client) {
	self := wide
	value := odd.Response{
		From: strconv.FormatUint(wide, 10), List: []uint8{1, 2}, Proto: "p", AB: true, Gru00f6u00dfe: -1, Self: &self,
		HashCode: typed.BigInt{Int: new(big.Int).Lsh(big.NewInt(-1), 100)},
		Pay: []odd.ResponsePayItem{
			{Word: odd.ResponsePayItemWordCaSh},
			{Card: &odd.ResponsePayItemCard{Number: "12"}},
			{Coins: &odd.ResponsePayItemCoins{Value: wide}},
		},
	}
	answer := must(client.Submit(ctx, odd.Class{Value: value}))
	value.Empty = []string{}
	equal(must(odd.ReadResponse(answer.Response)), &value)
	equal(must(client.Submit(ctx, odd.StringEvent{})).Applied, true)
	equal(must(client.Submit(ctx, odd.Add{Value: wide})).Applied, true)
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

func equal[T any](found, expected T) {
	if !reflect.DeepEqual(found, expected) {
		log.Panicf("expected %+v, found %+v", expected, found)
	}
}
