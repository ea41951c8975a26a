"""For uvicorn: says its NAME, on /slow after two seconds."""

import asyncio
import os

NAME = os.environ["NAME"].encode()


async def app(scope, receive, send):
    while (await receive()).get("more_body"):
        pass
    if scope["path"] == "/slow":
        await asyncio.sleep(2)
    headers = [(b"x-instance", NAME), (b"content-length", str(len(NAME)).encode())]
    await send({"type": "http.response.start", "status": 200, "headers": headers})
    await send({"type": "http.response.body", "body": NAME})
