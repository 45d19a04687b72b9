package console

// russianCluster holds the texts of the pages for the cluster as a whole.
var russianCluster = map[string]string{
	"%s: type a whole number from %d to %d, not %q.":  "%s: введите целое число от %d до %d, а не %q.",
	"%s: type a whole number of at least %d, not %q.": "%s: введите целое число не меньше %d, а не %q.",
	"Advanced":              "Дополнительно",
	"Apply":                 "Применить",
	"Cluster":               "Кластер",
	"Failovers":             "Отказы",
	"Maintenance":           "Обслуживание",
	"Media":                 "Образы",
	"Menu":                  "Меню",
	"Migrations":            "Миграции",
	"Notifications":         "Уведомления",
	"Pages of this section": "Страницы этого раздела",
	"Placement":             "Размещение",
	"Replicas":              "Реплики",
	"Restore points":        "Точки восстановления",
	"Show the command":      "Показать команду",
	"Tasks":                 "Задачи",
	"Trash":                 "Корзина",
	"Try again":             "Повторить",
	"Users":                 "Пользователи",
}
