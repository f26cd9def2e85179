"""A webhook that records S3 events."""
import http.server
import json
import threading
import urllib.parse

from support.wait import eventually


def rule(webhook="hook", events=("s3:ObjectCreated:*", "s3:ObjectRemoved:*"), **filters):
    conditions = [{"Name": name, "Value": value} for name, value in filters.items()]
    return {"Id": webhook, "QueueArn": f"arn:aws:sqs:::{webhook}", "Events": list(events),
            **({"Filter": {"Key": {"FilterRules": conditions}}} if filters else {})}


def subscribe(s3, bucket, *rules):
    s3.put_bucket_notification_configuration(
        Bucket=bucket, NotificationConfiguration={"QueueConfigurations": list(rules)})


def key_of(record):
    return urllib.parse.unquote_plus(record["s3"]["object"]["key"])


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        [record] = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["Records"]
        self.server.authorization = self.headers["Authorization"]
        is_accepted = self.server.accepts(record)
        if is_accepted:
            self.server.records.append(record)
        self.send_response(200 if is_accepted else 503)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


class Webhook(http.server.ThreadingHTTPServer):
    """Serves within a `with` block. Responds with 503 unless `accepts(record)` is true."""

    request_queue_size = 1024

    def __init__(self, name="hook"):
        super().__init__(("127.0.0.1", 0), _Handler)
        self.records, self.accepts = [], lambda record: True
        self.authorization = None  # The header of the last request.
        self.section = f'[s3.webhooks.{name}]\nurl = "http://127.0.0.1:{self.server_port}/?t=hush"\n'

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=[0.05], daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """Ignores the connections of a killed daemon."""

    def events_of(self, bucket, key):
        """Returns a key's records in the order of arrival, without those whose sequencer is old."""
        events, highest = [], ""
        for record in list(self.records):
            sequencer = record["s3"]["object"]["sequencer"]
            if (record["s3"]["bucket"]["name"], key_of(record)) == (bucket, key) and sequencer > highest:
                events.append(record)
                highest = sequencer
        return events

    def wait_for(self, key, count, bucket="bucket"):
        eventually(lambda: len(self.events_of(bucket, key)) >= count)
        return self.events_of(bucket, key)
