module leave

go 1.21
