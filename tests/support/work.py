"""Counts the bytes that a daemon writes to files."""
import pathlib
import re

from support.wait import eventually


def bytes_written(pid):
    """Returns the bytes that the process has written or copied to files so far."""
    return int(re.search(r"wchar: (\d+)", pathlib.Path(f"/proc/{pid}/io").read_text())[1])


def bytes_written_for_version(pid, store, s3, bucket, part, count):
    """Uploads `count` parts to a versioned bucket, and deletes and undeletes the object.

    Returns the bytes that the process `pid` has written for each step, including the install in the
    directory `store`.
    """
    def count_once(is_present):
        eventually(lambda: (store / bucket / "video").exists() == is_present)
        totals.append(bytes_written(pid))

    where, totals = {"Bucket": bucket, "Key": "video"}, [bytes_written(pid)]
    upload = {**where, "UploadId": s3.create_multipart_upload(**where)["UploadId"]}
    parts = [{"PartNumber": number,
              "ETag": s3.upload_part(**upload, PartNumber=number, Body=part)["ETag"]}
             for number in range(1, count + 1)]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    count_once(is_present=True)
    marker = s3.delete_object(**where)["VersionId"]
    count_once(is_present=False)
    s3.delete_object(**where, VersionId=marker)
    count_once(is_present=True)
    assert s3.get_object(**where, Range=f"bytes={(count - 1) * len(part)}-")["Body"].read() == part
    return {step: after - before
            for step, before, after in zip(("upload", "delete", "undelete"), totals, totals[1:])}
