module walstore

go 1.27
