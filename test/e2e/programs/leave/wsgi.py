"""For Flask's own server and for gunicorn: says its NAME, on /slow after two seconds."""

import os
import time

from flask import Flask, request

NAME = os.environ["NAME"]

app = Flask(__name__)


@app.route("/", methods=["GET", "POST"])
@app.route("/slow", methods=["GET", "POST"])
def answer():
    request.get_data()
    if request.path == "/slow":
        time.sleep(2)
    return NAME, {"x-instance": NAME}
