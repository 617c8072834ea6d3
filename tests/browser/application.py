"""What an author does on the dashboard: sends events, browses, and watches a module. The cluster is closed."""

import json
import ssl

from launcher import processes

LONG = "<img src=x onerror=alert(1)> & sons/\u202e"
SHOWN = LONG.replace("\u202e", "\\u202e")


class Forms:
    def __init__(self, page):
        self.page = page

    def choose(self, select, value):
        self.page.until(f"[...document.getElementById('{select}').options].some((one) => one.value === '{value}')", f"{value} is offered")
        self.set(f"document.getElementById('{select}')", value)

    def set(self, control, value):
        self.page.evaluate(f"""{{
            const control = {control};
            control[control.type === "checkbox" ? "checked" : "value"] = {json.dumps(value)};
            for (const name of ["input", "change"]) control.dispatchEvent(new Event(name, {{ bubbles: true }}));
        }}""")

    def fill(self, form, values):
        """Takes the last visible field with each label."""
        labels = f"[...document.querySelectorAll('#{form}-form label')].filter((one) => one.checkVisibility())"
        for label, value in values.items():
            self.set(f"{labels}.findLast((one) => one.firstChild.textContent === '{label}').control", value)

    def click(self, text):
        self.page.evaluate(f"[...document.querySelectorAll('button')].find((one) => one.textContent === {json.dumps(text)}).click()")

    def says(self, element, words):
        self.page.until(f"document.querySelector('{element}')?.textContent.includes({json.dumps(words)})", f"{element} says {words}")

    def send(self, event, values, words, button="Send"):
        self.choose("send-event", event)
        self.fill("send", values)
        self.click(button)
        self.says("#send-answer", words)

    def rows(self, button="List"):
        self.click(button)
        self.says("#browse-note", "on this page")
        head, *rows = self.page.evaluate(
            "[...document.getElementById('browse-table').rows].map((row) => [...row.cells].map((cell) => cell.textContent))"
        )
        return [dict(zip(head, row)) for row in rows]

    def sign_in(self, token):
        self.page.until("document.activeElement?.id === 'token'", "it asks for a token")
        self.page.call("Input.insertText", text=token)
        self.click("Sign in")
        self.says("#summary", "In order")
        self.page.complaints.clear()

    def expect_complaints(self, status):
        """A browser complains of each problem that it is answered."""
        self.page.complaints[:] = [one for one in self.page.complaints if not (f" {status}" in one[1] and one[2].endswith("/v1/events"))]


def serve(test, cluster):
    """Returns the forms of the identity `author`, and a token that may only watch."""
    watcher = cluster.secure()
    token, line = cluster.command("token").splitlines()
    with (cluster.folder / "tls/access.toml").open("a") as access:
        access.write(f'[author]\n{line}\nmay = ["watch", "read", "follow", "submit *", "publish tally", "operate"]\n')
    cluster.proof = ssl.create_default_context(cafile=cluster.folder / "tls/authority.pem"), token
    cluster.start(0)
    cluster.await_ready()
    test.page.open(cluster.http(0).replace("http:", "https:"))
    forms = Forms(test.page)
    forms.sign_in(token)
    return forms, watcher


def bank(test, cluster):
    forms, watcher = serve(test, cluster)
    forms.choose("domain", "bank")
    forms.send("open", {"account": LONG}, "applied")
    forms.send("deposit", {"account": LONG, "amount": str(2**53 + 1)}, f"balance {2**53 + 1}")
    forms.send("deposit", {}, "This one has changed nothing")
    forms.click("New key")
    forms.send("deposit", {}, f"balance {2**54 + 2}")
    forms.send("deposit", {"amount": "1.5"}, "deposit.amount")
    forms.send("deposit", {"account": "nobody", "amount": "1"}, "rejected")
    forms.send("reserve", {"hold": "a hold with a long name", "account": LONG, "amount": "2", "seconds": "9000"}, "applied")
    forms.choose("browse-what", "hold")
    assert [(row["entity"], row["account"]) for row in forms.rows()] == [("hold:a hold with a long name", SHOWN)]
    forms.click("hold:a hold with a long name")
    forms.says("#entity-history", f"account:{SHOWN}: balance {2**54}")
    forms.says("#entity-history", "reserve by author applied")
    assert test.page.evaluate("!document.querySelector('main img') && !document.body.innerText.includes('~')")
    forms.expect_complaints(400)
    test.check("bank")

    names = [f"till-{number}" for number in range(30)]
    assert cluster.request(0, "/v1/events", [{"domain": "bank", "event": {"open": {"account": name}}} for name in names])[0] == 200
    forms.choose("browse-what", "account")
    forms.fill("browse", {"name begins with": "till"})
    assert sorted(row["entity"] for row in forms.rows() + forms.rows("Next page")) == sorted(f"account:{name}" for name in names)
    forms.fill("browse", {"name begins with": "acc"})
    forms.click("List")
    forms.says("#browse-note", "There are none")
    test.step("events from a form, and entities by their real names")
    module(test, cluster, forms)

    forms.click("Sign out")
    forms.sign_in(watcher)
    forms.choose("domain", "bank")
    forms.send("open", {"account": "mine"}, "Missing right")
    forms.click("List")
    forms.says("#browse-note", "Missing right")
    assert cluster.request(0, "/v1/entities/bank/account:mine")[0] == 404
    log = cluster.folder / "replica-0.log"
    cluster.wait_until("the audit log has it", lambda: any("screen" in it and "submit bank" in it for it in log.read_text().splitlines()))
    test.step("the forms have the caller's rights")


def module(test, cluster, forms):
    def publish(factor):
        processes.output([cluster.programs / "examples/tally_module", factor, "tally.wasm"], cluster.folder)
        command = [cluster.program, "publish", "tally.wasm", "--identity", "tls/authority.pem", "--http", cluster.addresses("http")]
        processes.output(["env", f"ASSIZE_TOKEN={cluster.proof[1]}", *command], cluster.folder)

    tile = ".tile[data-domain=tally]"
    publish(1)
    forms.choose("domain", "tally")
    forms.send("spin", {"counter": "1", "amount": "700"}, "applied")
    forms.send("spin", {"amount": "100"}, "applied")
    forms.says(tile, "fuel 40")
    forms.says(tile, "at most 70")
    forms.send("spin", {"amount": "0"}, "Domain fault")
    forms.says(tile, "1 fault since")
    forms.send("add", {"counter": "1", "amount": "5"}, "\n5")
    # A replica that starts names only the domains of its program at first.
    test.page.evaluate("import('/assets/application.js').then((it) => it.offerDomains([{name: 'bank', version: 1}]))")
    publish(10)
    forms.says(tile, "version 2")
    forms.says(tile, "fuel \u2013")
    forms.click("New key")
    forms.send("add", {}, "\n55")
    forms.expect_complaints(500)
    test.check("module")
    forms.says("#summary", "1 alarm")
    failed = [event["id"] for event in json.loads(cluster.request(0, "/v1/failed")[1])["events"]]
    assert cluster.request(0, "/v1/failed/drop", {"ids": failed, "confirmed": True})[0] == 200
    test.step("a module's version, faults and fuel")


def ledger(test, cluster):
    forms, _ = serve(test, cluster)
    forms.choose("domain", "ledger")
    for account in ("cash", LONG):
        forms.send("open", {"account": account, "currency": "EUR"}, "applied")
    forms.choose("send-event", "chain")
    for amount in ("3", "4"):
        forms.click("Add")
        forms.fill("send", {"transfer": f"t{amount}", "debit": "cash", "credit": LONG, "amount": amount})
    forms.send("chain", {"with reference": True, "reference": "invoice 7"}, "applied")
    forms.choose("browse-what", "transfer, index reference")
    forms.fill("browse", {"books": "0", "reference": "invoice 7"})
    assert [(row["entity"], row["credit"]) for row in forms.rows()] == [("transfer:t4", SHOWN)]
    forms.choose("browse-what", "line, index statement")
    forms.fill("browse", {"account": LONG, "the last first": True})
    assert [row["amount"] for row in forms.rows()] == ["4", "3"]
    test.check("ledger")
    forms.send("balance", {"account": "cash"}, "answered", "Ask")
    test.step("lists, options, an index and a query")
