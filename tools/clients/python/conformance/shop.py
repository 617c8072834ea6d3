"""A web application for gunicorn, with one client for the process and one for each request."""

import asyncio
from wsgiref.types import StartResponse, WSGIApplication, WSGIEnvironment

import assize


def make(url: str, identity: str) -> WSGIApplication:
    shared = assize.Client(url, identity_file=identity)

    def application(request: WSGIEnvironment, respond: StartResponse) -> list[bytes]:
        deposit = {"deposit": {"account": request["PATH_INFO"][1:], "amount": 1}}
        with assize.Client(url, identity_file=identity) as own:
            statuses = [client.submit("bank", deposit).status for client in (shared, own)]
        respond("200 OK", [])
        try:
            asyncio.get_running_loop()
        except RuntimeError:
            return [" ".join(statuses).encode()]
        return [b"an event loop runs on this thread, so Django would refuse a query"]

    return application
