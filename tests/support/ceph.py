"""Access to the two Ceph clusters that with_rgw.sh starts and that all tests share."""
import os
import uuid


class Cluster:
    """A Ceph cluster or other S3 server: its `endpoint`, its credentials and a boto3 `client`."""

    def __init__(self, endpoint):
        import boto3  # Imported late: it is slow, and most tests do not need it.
        import botocore.config

        self.endpoint = endpoint
        self.access_key = os.environ["AWS_ACCESS_KEY_ID"]
        self.secret_key = os.environ["AWS_SECRET_ACCESS_KEY"]
        self.client = boto3.client(
            "s3", endpoint_url=endpoint, region_name="us-east-1",
            aws_access_key_id=self.access_key, aws_secret_access_key=self.secret_key,
            config=botocore.config.Config(s3={"addressing_style": "path"}, proxies={}))

    def new_bucket(self, prefix="test"):
        """Creates an empty bucket with a unique name, and returns the name."""
        name = f"{prefix}-{uuid.uuid4().hex[:12]}"
        self.client.create_bucket(Bucket=name)
        return name

    def url(self, bucket, prefix=""):
        """Returns the godwit store URL of a bucket, or of a key prefix such as "in/"."""
        return f"s3://{bucket}{'/' + prefix if prefix else ''}?endpoint={self.endpoint}"

    def read(self, bucket, key):
        """Returns the body of an object, or None if the object does not exist."""
        try:
            return self.client.get_object(Bucket=bucket, Key=key)["Body"].read()
        except self.client.exceptions.NoSuchKey:
            return None


class Ceph:
    """The clusters `a` and `b`."""

    def __init__(self):
        self.a = Cluster(os.environ["GODWIT_TEST_S3_A"])
        self.b = Cluster(os.environ["GODWIT_TEST_S3_B"])

    @staticmethod
    def is_available():
        return "GODWIT_TEST_S3_A" in os.environ and "GODWIT_TEST_S3_B" in os.environ
