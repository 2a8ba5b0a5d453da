#!/usr/bin/env python3
"""Challenge 1: returns each text to its sender."""

from node import Node

node = Node()


@node.on("echo")
async def echo(request):
    return {"echo": request["echo"]}


node.run()
