"""A WSGI application that saves and returns items. It knows nothing of other processes."""
import os

import godwit

store = godwit.open(os.environ["PRIMARY_URL"], {"copy": os.environ["SECONDARY_URL"]}, mode="semi_sync")
if os.environ.get("READ_AT_IMPORT"):
    store.exists("settings")


def application(request, start_response):
    id = request["PATH_INFO"].lstrip("/")
    try:
        if request["REQUEST_METHOD"] == "PUT":
            store.save({"id": id})
            status, text = "200 OK", str(os.getpid())
        else:
            status, text = "200 OK", store.get(id).id
    except godwit.GodwitError as error:
        status, text = "503 Service Unavailable", f"{error.outcome}: {error}"
    start_response(status, [("Content-Length", str(len(text.encode())))])
    return [text.encode()]
