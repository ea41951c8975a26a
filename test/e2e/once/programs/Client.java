// Sends payments with HttpURLConnection, which repeats a POST whose connection closes without a response.
// clients.ts describes the lines that it reads and writes.

int pay(String url, int size) {
  try {
    var connection = (HttpURLConnection) URI.create(url).toURL().openConnection();
    connection.setDoOutput(true);
    connection.getOutputStream().write(new byte[size]);
    int status = connection.getResponseCode();
    try (var body = status < 400 ? connection.getInputStream() : connection.getErrorStream()) {
      // This client does not notice a truncated body by itself.
      boolean isWhole = body == null || body.readAllBytes().length >= connection.getContentLength();
      return isWhole ? status : 0;
    }
  } catch (IOException failure) {
    return 0;
  }
}

void main() {
  try (var threads = Executors.newCachedThreadPool()) {
    for (String line = IO.readln(); line != null; line = IO.readln()) {
      String[] job = line.split(" ");
      int size = Integer.parseInt(job[2]);
      threads.submit(() -> {
        int status = pay(job[3], size);
        Thread.sleep(Long.parseLong(job[1]));
        IO.println(job[0] + " " + status + " " + pay(job[4], size));
        return null;
      });
    }
  }
}
